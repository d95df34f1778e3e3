package scaffold

// archiveSource releases the files of git archive. The built-in rule makes them, since it knows submodules.
func (d *draft) archiveSource(t *tree) {
	d.install("xz-utils")
	d.run(`tar=$REPROSIGN_NAME-$REPROSIGN_VERSION.tar`, `gzip -dc "$REPROSIGN_OUT/$tar.gz" >"$tar"`, `xz --threads=1 "$tar"`)
	d.outputs = []string{"$REPROSIGN_NAME-$REPROSIGN_VERSION.tar.xz"}
	d.more = append(d.more, "tarball: true")
	if t.rules.Python { // the tarball would leave its name to the sdist
		d.more = append(d.more, "python: false")
	}
	d.notef("the release has the source as .tar.gz and .tar.xz, and no compiled files; for the .tar.gz alone, remove packages, command and outputs")
}
