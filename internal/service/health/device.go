package health

// Uncounted is the finding about a device without a count of signatures.
var Uncounted = Finding{
	Level: Note, Topic: Device, Name: "count",
	Text:   "the signing device does not count signatures for at least one key, so no monitor can detect one that this key makes outside the signer",
	Advice: "limit who can use the device, and let a monitor check the published indexes (docs/operate/witnesses-and-monitors.md)",
}
