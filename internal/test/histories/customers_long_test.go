//go:build long

package histories_test

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// customers are the machines that install from the repository of a server.
type customers struct {
	*server

	programs string // the directory of the built programs
	url      string
	byIndex  map[string]*indexMachines
	turn     int // selects the architecture of the next machine with the install-time check
}

// indexMachines holds the machines that use one index. They keep their lists and their
// state throughout a history.
type indexMachines struct {
	plain map[string]*plainMachine // by architecture

	checked   *machine
	lastState string // the repository's state when the machines with the check last ran
}

// plainMachine is a machine without the install-time check.
type plainMachine struct {
	*machine

	choice []file // the files that were listed for it at its last installation
	got    offers
}

func newCustomers(s *server, programs string) *customers {
	web := httptest.NewServer(http.FileServer(http.Dir(s.path(repositoryDir))))
	s.t.Cleanup(web.Close)
	c := &customers{server: s, programs: programs, url: web.URL, byIndex: map[string]*indexMachines{}}
	for _, index := range indexes {
		c.byIndex[index] = &indexMachines{plain: map[string]*plainMachine{}}
	}
	s.served = c.readServedPackage
	return c
}

func (c *customers) readServedPackage(index string, f file) []byte {
	entries := c.readServed(index)
	i := slices.IndexFunc(entries, func(e repoindex.Entry) bool { return e.SHA256 == c.digest(f) })
	return testkit.Must(os.ReadFile(c.path(c.rootOf(index), entries[i].File)))
}

// servedIndex returns the content of the served index, or nil if it was never published.
func (c *customers) servedIndex(index string) []byte {
	content, err := os.ReadFile(c.path(c.rootOf(index), c.format.indexPath(index)))
	if !errors.Is(err, fs.ErrNotExist) {
		testkit.Check(c.t, err)
	}
	return content
}

func (c *customers) readServed(index string) []repoindex.Entry {
	content := c.servedIndex(index)
	if content == nil {
		return nil
	}
	return c.readIndex(content, func(list repoindex.File) (io.ReadCloser, error) {
		return os.Open(c.path(c.rootOf(index), filepath.Dir(c.format.indexPath(index)), list.Name))
	})
}

func (c *customers) offers(index string) offers {
	var listed []file
	for _, e := range c.readServed(index) {
		listed = append(listed, c.byDigest[e.SHA256])
	}
	all := offers{}
	for _, architecture := range c.format.machines {
		choice := filter(listed, func(f file) bool { return f.meets(need{f.name, architecture}) })
		maps.Copy(all, c.installOnPlainMachine(index, architecture, choice))
	}
	return all
}

// installOnPlainMachine returns the files that a machine without the check gets when it
// installs every package. choice is the files that the index lists for it; if they have not
// changed, the previous result is reused.
func (c *customers) installOnPlainMachine(index, architecture string, choice []file) offers {
	machines := c.byIndex[index].plain
	if machines[architecture] == nil {
		machines[architecture] = &plainMachine{machine: clients[c.format](c, index, architecture)}
	}
	m := machines[architecture]
	if !slices.Equal(choice, m.choice) {
		got, result := c.install(m.machine, m.update+"\n"+m.installAll)
		wantSuccess(c.t, result)
		m.choice = choice
		m.got = got
	}
	return m.got
}

// install runs a script on a machine that has no packages, and returns what the machine has afterwards.
func (c *customers) install(m *machine, script string) (offers, outcome) {
	result := outcomeOf(c.t, m.shell(m.forgetPackages+"\n"+script))
	got := offers{}
	for _, path := range testkit.Must(filepath.Glob(filepath.Join(m.root, "*.receipt"))) {
		f := parseFile(string(testkit.Must(os.ReadFile(path))))
		got[need{f.name, m.architecture}] = f
		testkit.Check(c.t, os.Remove(path))
	}
	return got, result
}

func (c *customers) wantListedFilesToExist(*oracle, step, int) {
	for _, index := range indexes {
		for _, e := range c.readServed(index) {
			content, err := os.ReadFile(c.path(c.rootOf(index), e.File))
			testkit.Check(c.t, err)
			if attest.SHA256(content) != repodir.ServedSHA256(e) {
				c.t.Fatalf("%s lists %s with other content", index, e.File)
			}
		}
	}
}

// wantCheckedMachinesToAgree checks that machines with the install-time check install
// exactly the offered files that the oracle allows. It tests the machine that has had the
// check from the start, and also a new machine unless the step published or removed files.
// It does nothing after steps that publish no index, because machines learn of events only
// through a publication.
func (c *customers) wantCheckedMachinesToAgree(o *oracle, s step, status int) {
	hasPublished := s.verb == "publish" || s.verb == "rollback" && status == failure.OK
	if !hasPublished || c.format.hasSignedPackages() || c.servedIndex(s.index) == nil {
		return
	}
	a := c.byIndex[s.index]
	state := fmt.Sprint(c.servedIndex(s.index), c.Policy.Serial, filter(o.indexes[s.index].listed, o.passesCheck))
	if state == a.lastState {
		return
	}
	a.lastState = state
	if a.checked == nil {
		a.checked = c.newCheckedMachine(s.index)
	}
	offered := c.offers(s.index)
	c.wantOnlyGoodFiles("an old", a.checked, offered, o)
	if s.verb == "rollback" || len(s.files)+len(s.remove) == 0 {
		c.wantOnlyGoodFiles("a new", c.newCheckedMachine(s.index), offered, o)
	}
}

func (c *customers) newCheckedMachine(index string) *machine {
	m := clients[c.format](c, index, c.format.machines[c.turn%len(c.format.machines)])
	c.turn++
	enable := words.Shell("reprosign-verify", "enable", "example", "--suite", c.suiteOf(index), "--trust", c.path(trustFile))
	wantSuccess(c.t, outcomeOf(c.t, m.shell(enable+" "+m.enableFlags)))
	return m
}

func (c *customers) wantOnlyGoodFiles(which string, m *machine, offered offers, o *oracle) {
	wantSuccess(c.t, outcomeOf(c.t, m.shell(m.update)))
	want := offers{}
	var names []string
	for n, f := range offered {
		if n.machine != m.architecture {
			continue
		}
		if o.passesCheck(f) {
			want[n] = f
			names = append(names, f.name)
			continue
		}
		if got, result := c.install(m, m.install+" "+f.name); len(got) > 0 || result.status == failure.OK {
			c.t.Fatalf("%s machine with the check installs %v:\n%s", which, f, result.output)
		}
	}
	if len(names) == 0 {
		return
	}
	if got, result := c.install(m, m.install+" "+strings.Join(names, " ")); !maps.Equal(got, want) {
		c.t.Fatalf("on %s machine with the check:\n%s%s", which, describeDifference(got, want), result.output)
	}
}
