package backup

import (
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/setup"
)

// keptFile is a file of a backup that can cause a program to run, perhaps as root. It is
// kept in memory so that it can be checked and shown before the restore.
type keptFile struct {
	// area is the part of the backup, such as unitsArea for systemd drop-ins, and path is
	// relative to it.
	area, path string
	executable bool
	text       []byte // of drop-ins and settings only
}

// keptFiles is a list of keptFile whose total size is limited by [maxSettings].
type keptFiles struct {
	list []keptFile
	size int // in bytes, with the names
}

// add keeps e if it is a systemd drop-in, a settings file or an executable.
func (k *keptFiles) add(e entry) (err error) {
	f := keptFile{area: e.area, path: e.path, executable: e.mode&0o111 != 0}
	// Match the base name, because an additional rebuilder has its settings in a
	// subdirectory.
	isText := e.area == unitsArea || setup.IsSettings(path.Base(e.path))
	if !isText && !f.executable {
		return nil
	}
	if isText {
		if f.text, err = io.ReadAll(io.LimitReader(e.content, int64(maxSettings-k.size))); err != nil {
			return err
		}
	}
	k.size += len(f.path) + len(f.text)
	if k.size > maxSettings {
		return fmt.Errorf("its configuration has more than %d bytes", maxSettings)
	}
	k.list = append(k.list, f)
	return nil
}

// settings returns the machine's own settings files, by their names.
func (k *keptFiles) settings() map[string][]byte {
	texts := map[string][]byte{}
	for _, f := range k.list {
		if f.area == settingsArea && setup.IsSettings(f.path) {
			texts[f.path] = f.text
		}
	}
	return texts
}

// showPrograms prints a warning for each kept file that can run commands once it is
// installed, and reports whether there is any. It prints nothing if only the database is
// restored.
func (r *restore) showPrograms() (shown bool) {
	if r.keepsFiles {
		return false
	}
	show := func(f keptFile, what string, lines []string) {
		shown = true
		r.Warn("%s %s", quoteIfUnprintable(f.area+"/"+f.path), what)
		for _, line := range lines {
			r.Warn("    %s", quoteIfUnprintable(line))
		}
	}
	from := setup.Place{Dir: r.manifest.Dir}
	for _, f := range r.kept.list {
		if f.area == unitsArea {
			if r.result.System() || r.DryRun { // A restore into a directory leaves them out.
				show(f, "can run commands as root:", strings.Split(strings.TrimSuffix(string(f.text), "\n"), "\n"))
			}
			continue
		}
		// Files below private/ are extracted without execute permission.
		if f.executable && !strings.Contains("/"+f.path, "/private/") {
			show(f, "is executable", nil)
		}
		if lines := from.Programs(f.path, f.text); len(lines) > 0 {
			show(f, "names programs or libraries to run:", lines)
		}
	}
	return shown
}

// quoteIfUnprintable quotes line if it has characters that could hide a part of it on a
// terminal. That includes a carriage return, which systemd treats as the end of a line.
func quoteIfUnprintable(line string) string {
	if strings.ContainsFunc(line, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return strconv.Quote(line)
	}
	return line
}
