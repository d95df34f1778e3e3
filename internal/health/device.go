package health

// RefusedCredential is the text of the finding about a device that has refused the signer's login.
const RefusedCredential = "the signing device has refused the signer's passphrase or PIN"

// Uncounted is the finding about a device without a count of signatures.
var Uncounted = Finding{
	Level: Note, Topic: Device, Name: "count",
	Text:   "the signing device does not count signatures, so no monitor can detect one that is made outside the signer",
	Advice: "limit who can use the device, and let a monitor check the published indexes (docs/operate/witnesses-and-monitors.md)",
}
