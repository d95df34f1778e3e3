package setup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func settingsOf(text string) *settingsFile {
	f := &settingsFile{path: "settings.toml"}
	f.parse([]byte(text))
	return f
}

func TestASettingIsChangedInEveryFormThatTOMLHas(t *testing.T) {
	for before, want := range map[string]string{
		"url = 'top'\n[nats] # bus\n# where\nurl = \"a\" # old\n\n[log]\n": "url = 'top'\n[nats] # bus\n# where\nurl = 'b' # old\nca = 'c'\n\n[log]\n",
		"[nats]\nca = ''\n\"url\" = \"\"\"a\"\"\"":                         "[nats]\nca = 'c'\n\"url\" = 'b'",
		"nats . url = 'a'\r\nname = 'n'\r\n":                               "nats . url = 'b'\nnats . ca = 'c'\nname = 'n'\n",
		"nats = { url = 'a', replicas = 1 }\n":                             "nats = { url = 'b', replicas = 1, ca = 'c' }\n",
	} {
		f := settingsOf(before)
		f.set("nats.url", "b")
		f.set("nats.ca", "c")
		if got := string(f.text); got != want || f.err != nil {
			t.Errorf("%q becomes %q, %v; want %q", before, got, f.err, want)
		}
	}
}

func TestAListGetsAnItemOnce(t *testing.T) {
	f := settingsOf("logs = [\n  'a', # ours\n]\n")
	f.addToList("logs", "b")
	f.addToList("logs", "b")
	if want := "logs = [\n  'a', 'b', # ours\n]\n"; string(f.text) != want || f.err != nil {
		t.Errorf("got %q, %v", f.text, f.err)
	}
}

func TestARewrittenFileKeepsItsModeAndItsLink(t *testing.T) {
	dir := t.TempDir()
	file, link := filepath.Join(dir, "file"), filepath.Join(dir, "link")
	testkit.Check(t, os.WriteFile(file, nil, 0o600))
	testkit.Check(t, os.Symlink(file, link))
	_, err := rewrite(fileContent{Path: link, Data: []byte("new"), Mode: public})
	testkit.Check(t, err)
	if info, err := os.Lstat(file); err != nil || info.Mode() != 0o600 || info.Size() != 3 {
		t.Errorf("got %v, %v", info, err)
	}
}

func FuzzAnEditedSettingIsReadBack(f *testing.F) {
	f.Add("[nats]\nurl = 'a'\n", "it's")
	f.Add("nats = { seed = 'a' }\n[[certificate]]\nfile = ['b']", "\n")
	f.Add("[nats]\nurl = 'a'\n", "\x93\n")
	f.Fuzz(func(t *testing.T, text, value string) {
		s := settingsOf(text)
		s.set("nats.ca", value)
		if s.err != nil {
			return
		}
		if err := toml.Unmarshal(s.text, &map[string]any{}); err != nil || s.get("nats.ca") != value {
			t.Errorf("%q: %v", s.text, err)
		}
	})
}
