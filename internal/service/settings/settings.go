// Package settings declares the settings file of each program, for the program itself and
// for the commands that write or examine the file. Package config reads the tags, and the
// examples in deploy/config explain each setting.
//
// Most programs link this package, so it holds little besides data. Most defaults and
// checks are in the program that uses them.
package settings

// Log has the settings of a program's log, which is written to standard error.
type Log struct {
	Format string `toml:"format" help:"text or json"`
	Level  string `toml:"level" help:"debug, info, warn or error"`
}

// DefaultLog is text without debug messages.
var DefaultLog = Log{Format: "text", Level: "info"}

// Bus has the settings of a program's connection to the message bus.
type Bus struct {
	URL  string `toml:"url" help:"address of the message bus"`
	Seed string `toml:"seed" path:"input" help:"file with the nkey seed, the private key for the bus"`
	CA   string `toml:"ca" path:"input" help:"file with the certificate authority of the bus"`
}
