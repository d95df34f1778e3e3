package publish

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/served"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// A situation is the state of one apt index, and what the user asks for. Packages are written
// as in "hello=1 tool=2". An index is missing if its text is empty, and a space stands for no packages.
type situation struct {
	isRemote       bool
	standing       served.Standing
	served, signed string
	signedFields   string // lines of the last signed Release file
	isServedLater  bool   // the served index was decided after the last signed index

	carried, ignored, withdrawn string
	change                      Change
}

func debs(packages string) (entries []repoindex.Entry) {
	for word := range strings.FieldsSeq(packages) {
		name, version, _ := strings.Cut(word, "=")
		file := fmt.Sprintf("pool/stable/%s_%s_amd64.deb", name, version)
		entries = append(entries, repoindex.Entry{Name: name, Version: version, Architecture: "amd64", File: file, SHA256: attest.SHA256([]byte(file))})
	}
	return entries
}

// newPlan returns the plan for in. The client has no connection, and the site has no files, so any
// I/O would fail.
func (in situation) newPlan() (*Plan, error) {
	client := &publisher.Client{Policy: &policy.Version{Policy: policy.Policy{Log: policy.Log{Origin: "log.example.org"}}}}
	in.change.Dir = "www"
	var site Site = &directory{client: client, change: in.change, exists: true}
	if in.isRemote {
		site = &remoteSite{client: client, change: in.change, address: testkit.Must(remote.Parse("bucket:www"))}
	}
	x := &IndexState{
		Target: signindex.Target{Suite: &policy.Suite{Name: "stable"}, Index: &policy.Index{Name: "apt", Format: policy.IndexApt}},
		Format: testkit.Must(indexformat.Lookup(policy.IndexApt)), site: site, client: client,
		Standing: in.standing, Carried: debs(in.carried), Ignored: debs(in.ignored),
		Last:      bus.IndexVersion{IsSigned: in.signed != "" || in.served != ""},
		Withdrawn: map[attest.Digest]evidencelayout.Withdrawn{},
	}
	const header = "Suite: stable\nCodename: stable\n"
	if in.served != "" {
		x.Served = &Listing{Content: []byte(header), Packages: debs(in.served), Decided: 100}
	}
	if in.isServedLater {
		x.Served.Decided = 300
	}
	if in.signed != "" {
		x.Signed = &Listing{Content: []byte(in.signedFields + header), Packages: debs(in.signed), Decided: 200}
	}
	for _, e := range debs(in.withdrawn) {
		x.Withdrawn[e.SHA256] = evidencelayout.Withdrawn{Role: attest.RoleAdmin, By: "alice", Reason: "crashes"}
	}
	edit, err := newEdit(x, in.change, false)
	if err != nil {
		return nil, err
	}
	for _, file := range in.change.Add {
		tool := packaging.Description{Name: "tool", Version: "1", Architecture: "amd64"}
		edit.packages = append(edit.packages, addedPackage{PackageFile: repodir.PackageFile{Description: tool, Path: file, Ending: ".deb"}})
	}
	return NewPlan(&State{Site: site, Indexes: []*IndexState{x}}, []*Edit{edit})
}

// summarize returns what the plan does besides the user's change.
func summarize(p *Plan) (actions []string) {
	for _, s := range p.Steps {
		if s.Supersedes {
			actions = append(actions, "supersede")
		}
		for _, f := range s.Fields {
			if f.Value != "stable" { // Suite and Codename have that value anyway.
				actions = append(actions, "set "+f.Name+"="+f.Value)
			}
		}
		for _, e := range s.Drop {
			actions = append(actions, "drop "+path.Base(e.File))
		}
		for _, e := range s.Carry {
			actions = append(actions, "carry "+path.Base(e.File))
		}
	}
	if len(p.doubtful) > 0 {
		actions = append(actions, "ask")
	}
	return actions
}

var addsTool = Change{Add: []string{"tool_1_amd64.deb"}}

func TestPlans(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name    string
		in      situation
		want    []string
		message string // a part of the only note or warning; empty for none
	}{
		{name: "a current directory", in: situation{standing: served.Current, served: "hello=1"}},
		{name: "a current remote", in: situation{isRemote: true, standing: served.Current, served: "hello=1"}},
		{
			name: "a new directory", in: situation{standing: served.Current},
			want: []string{"set Origin=log.example.org"}, message: "starting a new repository in www",
		},
		{
			name: "a new remote keeps five versions", in: situation{isRemote: true, standing: served.Current, change: addsTool},
			want: []string{"set Origin=log.example.org", "set X-Reprosign-Keep=5"}, message: "starting a new repository in bucket:www",
		},
		{
			name: "the user's number of versions wins", in: situation{isRemote: true, standing: served.Current, change: Change{Add: addsTool.Add, Keep: "2"}},
			want: []string{"set Origin=log.example.org", "set X-Reprosign-Keep=2"}, message: "starting a new repository",
		},
		{
			name: "an outdated directory supersedes on request",
			in:   situation{standing: served.Behind, served: "hello=1", signed: "hello=2", change: Change{Supersede: true}},
			want: []string{"supersede"},
		},
		{
			name: "a new directory keeps the fields that clients know",
			in:   situation{standing: served.Behind, signed: "hello=1", signedFields: "Label: Example\n", change: Change{Supersede: true}},
			want: []string{"supersede", "set Label=Example"}, message: "supersedes any earlier repository",
		},
		{
			name:    "a new directory may lack what is withdrawn",
			in:      situation{standing: served.Behind, signed: "hello=1", withdrawn: "hello=1"},
			message: "supersedes any earlier repository",
		},
		{
			name:    "a directory continues the index that a restore has lost",
			in:      situation{standing: served.Ahead, served: "hello=2", signed: "hello=1"},
			message: "restore",
		},
		{
			name:    "a remote continues the index that a restore has lost",
			in:      situation{isRemote: true, standing: served.Ahead, served: "hello=2", signed: "hello=1"},
			message: "restore",
		},
		{
			name: "a remote takes over the packages of a dead job",
			in:   situation{isRemote: true, standing: served.Behind, served: "hello=1", signed: "hello=1 hello=2", carried: "hello=2"},
			want: []string{"supersede", "carry hello_2_amd64.deb"},
		},
		{
			name: "a remote takes neither the packages nor the fields of a thief",
			in:   situation{isRemote: true, standing: served.Behind, served: "hello=1", signed: "hello=9", signedFields: "Label: Stolen\n", ignored: "hello=9"},
			want: []string{"supersede"}, message: "the publisher's secret may be stolen",
		},
		{
			name: "a remote keeps what a thief has removed",
			in:   situation{isRemote: true, standing: served.Behind, served: "hello=1", signed: " ", signedFields: "X-Reprosign-Keep: 1\n"},
			want: []string{"supersede"},
		},
		{
			name: "a file that the job brings along is no thief's",
			in:   situation{isRemote: true, standing: served.Behind, served: "hello=1", signed: "hello=1 tool=1", ignored: "tool=1", change: addsTool},
			want: []string{"supersede"},
		},
		{
			name: "a remote drops what is withdrawn",
			in:   situation{isRemote: true, standing: served.Current, served: "hello=1 hello=2", withdrawn: "hello=2"},
			want: []string{"drop hello_2_amd64.deb"}, message: "because alice has withdrawn it: crashes",
		},
		{
			name: "a rollback does not carry over the release that it takes back",
			in: situation{
				isRemote: true, standing: served.Behind, served: "hello=1", signed: "hello=2 tool=1", carried: "hello=2 tool=1",
				change: Change{IsRollback: true, Remove: []string{"hello_2_amd64.deb"}},
			},
			want: []string{"supersede", "carry tool_1_amd64.deb"},
		},
		{
			name:    "a restore adopts a later release",
			in:      situation{standing: served.Behind, served: "hello=1", signed: "hello=1 hello=2", change: Change{Restore: true}},
			message: "adds hello 2",
		},
		{
			name: "a restore asks before clients lose a package",
			in:   situation{standing: served.Behind, served: "hello=1 tool=1", signed: "hello=1", change: Change{Restore: true}},
			want: []string{"ask"}, message: "lacks tool 1",
		},
		{
			name: "a restore asks before it serves an empty index",
			in:   situation{standing: served.Behind, served: "hello=1", signed: " ", change: Change{Restore: true}},
			want: []string{"ask"}, message: "lacks hello 1",
		},
		{
			name: "a restore of a remote asks before it changes a field",
			in:   situation{isRemote: true, standing: served.Behind, served: "hello=1", signed: "hello=1", signedFields: "Label: x\n", change: Change{Restore: true}},
			want: []string{"ask"}, message: "changes Label",
		},
		{
			name: "a restore leaves out what is withdrawn",
			in:   situation{standing: served.Current, served: "hello=1 hello=2", withdrawn: "hello=2", change: Change{Restore: true}},
			want: []string{"drop hello_2_amd64.deb"}, message: "hello 2 is not restored",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			p, err := test.in.newPlan()
			testkit.Check(t, err)
			testkit.Check(t, p.Steps[0].Refusal)
			if diff := cmp.Diff(test.want, summarize(p)); diff != "" {
				t.Errorf("actions (-want +got):\n%s", diff)
			}
			isSilent := test.message == "" && len(p.Messages) == 0
			saysIt := test.message != "" && len(p.Messages) == 1 && strings.Contains(p.Messages[0].Text, test.message)
			if !isSilent && !saysIt {
				t.Errorf("got the messages %v, want %q", p.Messages, test.message)
			}
		})
	}
}

func TestRefusedPlans(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name             string
		in               situation
		cause, firstHint string
	}{
		{
			"an outdated directory",
			situation{standing: served.Behind, served: "hello=1", signed: "hello=1 tool=1"},
			"this copy lacks tool 1", "publish www --restore",
		},
		{
			"a directory that has missed an index since a restore",
			situation{standing: served.Diverged, served: "hello=2", signed: "hello=3"},
			"would undo its changes", "publish www --restore",
		},
		{
			"an empty directory",
			situation{standing: served.Behind, signed: "hello=1"},
			"would take 1 package out of", "the directory is probably not the one",
		},
		{
			"the directory of another repository",
			situation{standing: served.Ahead, served: "tool=1", signed: "hello=1"},
			"it has another repository", "the directory is probably not the one",
		},
		{
			"the remote of another repository",
			situation{isRemote: true, standing: served.Ahead, served: "tool=1", signed: "hello=1"},
			"it has another repository", "probably points to another place",
		},
		{
			"a remote that has lost its index",
			situation{isRemote: true, standing: served.Behind, signed: "hello=1", change: addsTool},
			"clients would lose hello 1", "probably points to another place",
		},
		{
			"a remote that would lose a field",
			situation{isRemote: true, standing: served.Behind, signed: "hello=1", withdrawn: "hello=1", signedFields: "Label: Example\n", change: addsTool},
			"clients would lose the field Label", "probably points to another place",
		},
		{
			"an empty remote and no package",
			situation{isRemote: true, standing: served.Current},
			"there is no package to add", "check the address",
		},
		{
			"a restore of nothing",
			situation{standing: served.Current, change: Change{Restore: true}},
			"was never signed", "leave out --restore",
		},
		{
			"a restore to an index from before the served one",
			situation{standing: served.Behind, served: "hello=2", signed: "hello=1", isServedLater: true, change: Change{Restore: true}},
			"nothing was restored", "ask the coordinator's operator",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			p, err := test.in.newPlan()
			if err == nil {
				err = p.Steps[0].Refusal
			}
			if err == nil || !strings.Contains(err.Error(), test.cause) || !strings.Contains(failure.Advice(err)[0], test.firstHint) {
				t.Errorf("got %v with the hints %q, want %q and first %q", err, failure.Advice(err), test.cause, test.firstHint)
			}
		})
	}
}

func TestRPMsAreAddedInRounds(t *testing.T) {
	t.Parallel()
	sized := func(count int, size int64) []addedPackage { return slices.Repeat([]addedPackage{{size: size}}, count) }
	for _, test := range []struct {
		name       string
		packages   []addedPackage
		isRollback bool
		want       []int
	}{
		{"none", nil, false, []int{0}},
		{"as many as fit", sized(maxRoundPackages, 1), false, []int{maxRoundPackages}},
		{"one more", sized(maxRoundPackages+1, 1), false, []int{maxRoundPackages, 1}},
		{"each too large", sized(2, maxRoundBytes+1), false, []int{1, 1}},
		{"a rollback", sized(2, maxRoundBytes+1), true, []int{2}},
	} {
		x := &IndexState{Format: testkit.Must(indexformat.Lookup(policy.IndexRPM))}
		s := &Step{Edit: Edit{IndexState: x, packages: test.packages, change: Change{IsRollback: test.isRollback}}}
		s.splitIntoRounds()
		var got []int
		for _, round := range s.Rounds {
			got = append(got, len(round))
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: the rounds have %v packages, want %v", test.name, got, test.want)
		}
	}
}
