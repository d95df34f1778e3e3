// Package config reads settings, private keys and other secrets.
//
// The settings of a program are one struct. [Load] reads them from a TOML file, then from
// the environment, then from flags; the last value counts. The setting url in the table
// [nats] is the variable REPROSIGN_NATS_URL and the flag --nats-url. Unknown names are
// errors: otherwise a misspelled limit would mean no limit.
//
// If a setting names a file, give it the struct tag path:"input" or path:"data". A relative
// path in the configuration file is then also looked up beside that file; see
// [ResolvePaths].
//
// Call [Flags] first if the program has flags, then [Load].
//
// Secrets are in files that only their owner can read, or in systemd credentials, and the
// settings name these files. Some settings can contain a secret themselves, such as a
// connection string. Tag them secret:"true": then they are read from the file only, because
// other users can see a process's flags, and its child processes can see its environment.
// [Effective] masks them.
package config
