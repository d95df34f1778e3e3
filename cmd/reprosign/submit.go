package main

import (
	"context"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/publisher"
)

// submission is what the flags of submit say.
type submission struct {
	request          attest.Request
	recipe           string // or another source: a .dsc, a .buildinfo or a package URL
	debian           debianOptions
	archives         archiveOptions
	inputs           string
	claim            []string
	claimSet, policy string
	afterwards       afterwards
}

func (a *app) submitCommand() *cobra.Command {
	var s submission
	cmd := &cobra.Command{
		Use:   "submit (PACKAGE-URL | DSC | BUILDINFO | RECIPE | --policy FILE) --suite SUITE",
		Short: "Request a release, or submit a signed policy",
		Long: `Request that a release is rebuilt and signed, and print its id. The same request submitted twice is one
release: it is safe to submit again after an error, and the command then prints the state of the release.

A package that Debian has published is named by its package URL, with the name and version of the source or of
the package. Everything else is taken from the archives that the policy names for the suite: the source, the
packages to install for the build, and the published files, which the rebuilders must get again. Debian's
builders build packages for all architectures apart, so this can be two releases; ?arch=all or another
architecture behind the version chooses one. A .buildinfo file does the same with exactly the packages that its
build has used. Without one, --wait tries other ways after a conflict: without other security updates, and with
the package's tests.

Name a source package that is not published by its .dsc file. It is built with the newest packages of these
archives, if there are any. Everything else needs a recipe, in JSON or YAML. If you do not give --source,
--version or --arch, they are taken from the .dsc, or from the Go module in the recipe. The .dsc of a recipe is
read if it is in the same directory.

--claim names the files of your own build. Then the release is signed only if the rebuilders get the same
bytes. The coordinator keeps your claim secret until the release is decided. Add --claim-public if the files
are public already: rebuilders could copy them instead of building, and the evidence will say so.

--policy submits a policy that enough admins have signed. If it changes the log's key, use reprosign log switch.`,
		Example: `  reprosign submit pkg:deb/debian/hello@2.10-5 --suite stable --wait
  reprosign submit hello_2.10-3.dsc --suite stable --url-base https://deb.example.org/pool/h/hello --wait
  reprosign submit hello.json --suite stable --source hello --version 2.10-3 --arch amd64 --claim hello_2.10-3_amd64.deb
  reprosign submit --policy policy-2.json`,
		Args: cobra.MaximumNArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			switch {
			case len(args) == 1 && s.recipe+s.policy != "":
				return failure.Usagef("%s and %s are both given; submit one", args[0], s.recipe+s.policy)
			case len(args) == 1:
				s.recipe = args[0]
			case s.policy != "":
				return a.submitPolicy(ctx, s.policy, s.afterwards.waiting.output)
			case s.recipe == "":
				return failure.Usagef("nothing to submit: name a package URL, a .dsc, a .buildinfo or a recipe, or give --policy")
			}
			return a.submit(ctx, s)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&s.request.Suite, "suite", "", "suite that the release belongs to")
	f.StringVar(&s.request.Source, "source", "", "source name")
	f.StringVar(&s.request.Version, "version", "", "version")
	f.StringVar(&s.request.Architecture, "arch", "", "architecture, named as in the policy")
	f.StringVar(&s.recipe, "recipe", "", "file with the recipe, JSON or YAML; - is standard input")
	s.debian.flags(cmd, "default the directory of the .dsc")
	s.archives.flags(cmd)
	cmd.Flags().BoolVar(&s.archives.without, "no-environment", false, "build a .dsc with what the rebuilders have installed")
	f.StringVar(&s.inputs, "inputs", "", "file that describes the build inputs, for example a .buildinfo")
	f.StringArrayVar(&s.claim, "claim", nil, "file of your own build; may be given several times")
	f.StringVar(&s.claimSet, "claim-set", "", "file with the artifact set of your own build, in canonical JSON")
	f.BoolVar(&s.request.ClaimPublic, "claim-public", false, "the files that you claim are public already")
	f.StringVar(&s.policy, "policy", "", "signed policy to submit")
	s.afterwards.flags(cmd)
	a.takes(cmd, append(connection, "key", "trust")...)
	cmd.MarkFlagsMutuallyExclusive("recipe", "policy")
	cmd.MarkFlagsMutuallyExclusive("claim", "claim-set")
	cmd.MarkFlagsMutuallyExclusive("wait", "policy")
	return cmd
}

func (a *app) submit(ctx context.Context, s submission) error {
	if err := a.prepareAfterwards(&s.afterwards); err != nil {
		return err
	}
	key, err := a.publisherKey()
	if err != nil {
		return err
	}
	if s.request.Suite == "" {
		return failure.Usagef("no --suite is given; the policy lists the suites")
	}
	s.request.Publisher = a.settings.Name
	var wanted []wantedRelease
	if !isPublished(s.recipe) {
		w, err := a.described(s, key)
		if err != nil {
			return err
		}
		wanted = []wantedRelease{w}
	}
	conn, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	var apt *archive.Apt
	switch {
	case isForPacman(s.recipe):
		wanted = make([]wantedRelease, 1)
		wanted[0], err = a.publishedByPacman(ctx, conn, key, s)
	case isPublished(s.recipe):
		wanted, apt, err = a.published(ctx, conn, key, &s)
	case isDSC(s.recipe) && !s.archives.without && a.settings.Trust != "":
		err = a.addEnvironment(ctx, conn, s, &wanted[0])
	}
	if err != nil {
		return err
	}
	var all []submitted
	for _, w := range wanted {
		one, err := a.submitToAnyVersion(ctx, conn, key, w)
		if err != nil {
			return submitFailed(err)
		}
		all = append(all, one)
	}
	if isDSC(s.recipe) && s.debian.base == "" && wanted[0].files == nil {
		a.hint("only rebuilders that can read %s can build it; --url-base names a place for others", filepath.Dir(s.recipe))
	}
	if apt != nil && s.afterwards.wait {
		if err := (tries{a, conn, apt, key, s.request}).exhaust(ctx, &s.afterwards.waiting, all); err != nil {
			return err
		}
	}
	return a.followAll(ctx, conn, s.afterwards, all)
}

// submitToAnyVersion submits a request in a form that the coordinator knows.
func (a *app) submitToAnyVersion(ctx context.Context, conn *bus.Conn, key attest.SigningKey, w wantedRelease) (submitted, error) {
	one, err := a.submitOne(ctx, conn, key, w)
	if bus.KindOf(err) == bus.KindInvalid && w.claim != nil && w.claim.Files != nil {
		// Until all coordinators are upgraded, one of them may only know claims about all files.
		if w.claim, err = claimOf(key, w.request, *w.claim.Files, false); err == nil {
			one, err = a.submitOne(ctx, conn, key, w)
		}
		if err == nil {
			a.warn("a coordinator of an earlier version took the claim to be about all files: if the rebuilders get others too, the release ends in conflict")
		}
	}
	return one, err
}

func (a *app) submitOne(ctx context.Context, conn *bus.Conn, key attest.SigningKey, w wantedRelease) (submitted, error) {
	sealed, err := w.seal(key)
	if err != nil {
		return submitted{}, err
	}
	reply, err := a.sender(conn).Submit(ctx, bus.SubmitRequest{Request: sealed, Claim: w.claim}, w.files)
	return submitted{sealed, reply, w.try}, err
}

// submitFailed adds what a publisher can do.
func submitFailed(err error) error {
	switch bus.KindOf(err) {
	case bus.KindDenied:
		return failure.Advise(err, "nothing was opened; the policy says what this publisher may request: reprosign policy check")
	case bus.KindUnavailable:
		return failure.Advise(err, "it is safe to submit the same request again: it is the same release")
	default:
		return err
	}
}

func (a *app) sender(conn *bus.Conn) *publisher.Client {
	c := a.newClient()
	c.Conn = conn
	return c
}
