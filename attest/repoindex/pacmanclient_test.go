package repoindex_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var pacmanInfo = regexp.MustCompile(`(?ms)^Name +: ([^\n]*)\nVersion +: ([^\n]*)\n.*?^Architecture +: ([^\n]*)\n.*?^SHA-256 Sum +: ([^\n]*)$`)

// compareDatabase is the [comparison] with pacman, for a generated package database.
func compareDatabase(t *testing.T, r random) (theirs string, ours error) {
	t.Helper()
	database, dir := generateDatabase(t, r), t.TempDir()
	write(t, filepath.Join(dir, "sync/core.db"), database)
	write(t, filepath.Join(dir, "sync/core.files"), database)
	write(t, filepath.Join(dir, "pacman.conf"), fmt.Appendf(nil,
		"[options]\nRootDir = %[1]s\nDBPath = %[1]s\nCacheDir = %[1]s\nGPGDir = %[1]s\nLogFile = %[1]s/log\nSigLevel = Never\n[core]\nServer = file:///repo\n", dir))
	pacman := func(args ...string) (string, string) {
		return runClient(t, dir, "pacman", append([]string{"--config", "pacman.conf"}, args...)...)
	}
	entries, ours := readPacman(database)
	info, theirs := pacman("-Sii")
	if ours != nil || theirs != "" {
		return theirs, ours
	}
	var got, want, names, downloads, listed []string
	for _, m := range pacmanInfo.FindAllStringSubmatch(info, -1) {
		got = append(got, strings.Join(m[1:], " "))
	}
	for _, e := range entries {
		architecture := e.Architecture
		if architecture == "" {
			architecture = "None"
		}
		want = append(want, fmt.Sprintf("%s %s %s %s", e.Name, e.Version, architecture, e.SHA256))
		if e.Irregular == "" {
			names, downloads = append(names, e.Name), append(downloads, fmt.Sprintf("%s %d file:///repo/%s", e.Name, e.Size, e.File))
		}
		if e.HasFileList {
			listed = append(listed, e.Name)
		}
	}
	wantSameLines(t, database, got, want)
	if len(names) > 0 {
		out, _ := pacman(append([]string{"-Sddp", "--print-format", "%n %s %l"}, names...)...)
		wantSameLines(t, database, lines(out), downloads)
	}
	files, _ := pacman("-Fl")
	for _, line := range lines(files) {
		if name, _, _ := strings.Cut(line, " "); !slices.Contains(listed, name) {
			t.Errorf("pacman has the file %q, and this package no list for it in %q", line, database)
		}
	}
	return "", nil
}
