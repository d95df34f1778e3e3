package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/source/recipe"
)

func (a *app) submitCommand() *cobra.Command {
	var source submit.Source
	var policyFile, finalVersions string
	var dryRun, yes, listed bool
	var flags submitFlags
	var cmd *cobra.Command
	cmd = &cobra.Command{
		Use:   "submit ((git+URL@TAG | PACKAGE-URL | DSC | BUILDINFO | DIRECTORY | RECIPE) --suite SUITE | --policy FILE)",
		Short: "Request a release, or submit a signed policy",
		Long: `Ask for a release to be rebuilt and signed, and print its id. It is safe to submit again after an error: the same
request does not open a second release, and the command prints the state of the existing release.

To release a Git tag, name it as git+https://example.org/hello.git@v1.2, as git+file:///PATH@TAG, or as
DIRECTORY[@TAG] for a checkout, where the default is the tag at HEAD. This requires --trust. The files in the
repository determine what is built; try the build first with reprosign build. If you pass --source or --version,
they must match the repository. With --commit, the tag must point to that commit. If the commit already has a
release, the command continues with that release, or requests a new release if it has failed. A new tag is refused
if its keyring/ gives customers a key that no policy has named, or a revoked key without its revocation.

A tag's version is a pre-release unless it has only digits and dots before any +, or matches --final-versions. With
-o github, the output prerelease says which it is. Write a pre-release with a hyphen, as in v2.0-rc1. A new tag such
as v2.0rc1 is refused if it builds packages, because they would outrank those of 2.0.

If more operators differ on a tag than the suite allows, --wait withdraws that release, names the operators, and exits
with status 3. No file is blocked, so you can repeat the command once the cause is fixed.

To rebuild a package that Debian has published, name its package URL, with the name and version of the source or
binary package. The command finds everything else in the suite's archives: the source, the build dependencies, and
the published files that the rebuilders must reproduce. Debian builds architecture-independent packages separately,
so one URL can lead to two releases. To choose one, add ?arch=all or another architecture after the version.

Name a .buildinfo file instead to rebuild with exactly the packages that the original build used. Without a
.buildinfo file, --wait retries after a conflict with different build settings: without other security updates, and
with the package's tests. It does not retry if the likely cause is an embedded date.

To release your own Debian package, name its .dsc file. It is built with the newest packages in the suite's
archives, if the suite has any. For pacman, name a directory with the PKGBUILD and its built packages.

Everything else needs a recipe, in JSON or YAML. If you leave out --source, --version or --arch, they are taken from
the .dsc or the Go module in the recipe. The command looks for that .dsc in the recipe's directory. A source file
without a URL is also read from that directory, and uploaded.

Sources with an http or https URL are checked first. If all URLs of a file answer 404 or 410, nothing is requested.
Any other problem is a warning. A URL with a query is not recorded, because it may hold a token; the command uploads
the file instead.

--claim names the files of your own build. Then the release is signed only if the rebuilders get the same
bytes. The coordinator keeps your claim secret until the release is decided. Add --claim-public if the files
are public already: rebuilders could copy them instead of building, and the evidence will say so.
If your files differ from the rebuilt files, --wait lists their added, missing and changed members.

--again requests a new release even if an earlier release was signed, has failed or was withdrawn. Use it, for
example, to get a signature from the suite's new key. Files that were signed must be rebuilt to the same bytes, and
withdrawn files are still refused. While the new release is open, repeating the command continues with that release.

--listed is for the time after operators have joined. Name a Git repository without a tag. The command finds that
project's versions in the last signed indexes, and submits each tag as --again does. The tags must still name the same
commits. Versions that all operators have built are skipped, unless you add --again. The next publish delivers the new evidence.

If the rebuilders are busy, the request waits in a queue, and its deadline starts only when it leaves the queue. The
command then prints the id of the request, which every command accepts in place of a release id. --urgent skips the
queue and the quota, and rebuilders build the release next. This also works for a request that is already queued.

--policy submits a policy that enough admins have signed. If it changes the log's key, use reprosign log switch.`,
		Example: `  reprosign submit git+https://example.org/hello.git@v1.2 --suite releases --wait --out dist
  reprosign submit git+https://example.org/hello.git --suite releases --listed --wait
  reprosign submit pkg:deb/debian/hello@2.10-5 --suite stable --wait
  reprosign submit hello_2.10-3.dsc --suite stable --url-base https://deb.example.org/pool/h/hello --wait
  reprosign submit hello.json --suite stable --source hello --version 2.10-3 --arch amd64 --claim hello_2.10-3_amd64.deb
  reprosign submit --policy policy-2.json`,
		Args: cobra.MaximumNArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			// The command submits either a policy (--policy), or a source, which is named
			// by the argument or by --recipe. Only a source gets past this switch.
			switch {
			case cmd.Flags().Changed("commit") && source.Commit == "": // an unset shell variable must not disable the check
				return failure.Usagef("--commit is empty")
			case dryRun && policyFile == "":
				return failure.Usagef("--dry-run requires --policy; reprosign build tries a release")
			// --recipe (source.Name) and --policy exclude each other, so the concatenation is
			// whichever was passed.
			case len(args) == 1 && source.Name+policyFile != "":
				err := failure.Usagef("%s and %s were both passed; submit only one of them", args[0], source.Name+policyFile)
				return failure.Mark(err, console.ErrUnexpectedArgument)
			case len(args) == 1:
				source.Name = args[0]
			case dryRun:
				return a.tryPolicy(ctx, policyFile, flags.output)
			case policyFile != "":
				return a.submitPolicy(ctx, policyFile, flags.output)
			case source.Name == "":
				return failure.Usagef("nothing to submit: name a Git tag, a package URL, a .dsc, a .buildinfo or a recipe, or pass --policy")
			}
			var err error
			if source.FinalVersions, err = submit.ParseFinalVersions(finalVersions); err != nil {
				return err
			}
			if !yes && a.interactive() && console.IsTerminal(a.Stderr) { // the user must see the warnings that precede the question
				source.Confirm = func(ctx context.Context, question string) (bool, error) { return confirm(ctx, question, "no") }
			}
			source.Archives.Cache = cmp.Or(source.Archives.Cache, a.defaultCache())
			source.Archives.Trust = a.settings.Trust
			if listed {
				return a.submitListed(ctx, source, flags)
			}
			return a.submit(ctx, source, flags)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&source.Statement.Suite, "suite", "", "suite that the release belongs to")
	f.StringVar(&source.Statement.Source, "source", "", "source name")
	f.StringVar(&source.Statement.Version, "version", "", "version")
	f.StringVar(&source.Statement.Architecture, "arch", "", "architecture, named as in the policy")
	f.StringVar(&source.Name, "recipe", "", "file with the recipe, JSON or YAML; - is standard input")
	f.StringVar(&source.Commit, "commit", "", "full id of the commit that the Git tag must name")
	f.IntVar((*int)(&source.Rules), "rules", 0, "version of the built-in rules for a Git tag (default as in the commit's earlier release, or else the newest)")
	f.StringVar(&finalVersions, "final-versions", "", "regular `expression` for further versions that are no pre-releases, such as '[0-9.]+[a-z]' for 1.1.1w")
	debianFlags(cmd, &source.Debian, "default the directory of the .dsc")
	archiveFlags(cmd, &source.Archives)
	f.BoolVar(&source.NoEnvironment, "no-environment", false, "build a tag or a .dsc with what the rebuilders have installed")
	f.BoolVar(&source.Again, "again", false, "request a new release even if an earlier one is signed, has failed or was withdrawn")
	f.BoolVar(&listed, "listed", false, "have all operators rebuild the versions of a Git project that your repositories list")
	f.BoolVar(&yes, "yes", false, "request a tag without asking about warnings; without a terminal, the command never asks")
	f.StringVar(&source.Inputs, "inputs", "", "file that describes the build inputs, for example a .buildinfo")
	f.StringArrayVar(&source.Claim, "claim", nil, "file of your own build, a pattern for such files, or their directory; may be given several times")
	f.StringVar(&source.ClaimSet, "claim-set", "", "file with the artifact set of your own build, in canonical JSON")
	f.BoolVar(&source.Statement.ClaimPublic, "claim-public", false, "the files that you claim are public already")
	f.StringVar(&policyFile, "policy", "", "signed policy to submit")
	dryRunFlag(cmd, &dryRun)
	flags.define(cmd)
	a.sourceCheckFlag(cmd)
	a.addSettingFlags(cmd, append(busSettings, "key", "trust")...)
	cmd.MarkFlagsMutuallyExclusive("recipe", "policy")
	cmd.MarkFlagsMutuallyExclusive("claim", "claim-set")
	cmd.MarkFlagsMutuallyExclusive("wait", "policy")
	cmd.MarkFlagsMutuallyExclusive("again", "policy")
	cmd.MarkFlagsMutuallyExclusive("urgent", "policy")
	// --listed takes these from each earlier release, and several releases cannot share a directory.
	for _, name := range []string{"policy", "recipe", "claim", "claim-set", "commit", "version", "arch", "rules", "inputs", "no-environment", "out"} {
		cmd.MarkFlagsMutuallyExclusive("listed", name)
	}
	return cmd
}

// submit requests the releases for source. It then waits for them if flags.wait is set, and
// otherwise prints their state.
func (a *app) submit(ctx context.Context, source submit.Source, flags submitFlags) error {
	c, err := a.publisherFor(&flags)
	if err != nil {
		return err
	}
	prepared, err := c.Prepare(source)
	if err != nil {
		return err
	}
	// A Git tag requires the trust file, which publisherFor loads only for --wait.
	if prepared.IsTag() && c.Trust.Policy == nil {
		if c.Trust, err = a.trust(); err != nil {
			return err
		}
	}
	// Fetch the newest policy only if this source needs it, because a failure to fetch it
	// here ends the command.
	if err := a.connectClient(ctx, c.Client, prepared.NeedsPolicy(a.settings.Trust != "")); err != nil {
		return err
	}
	defer c.Conn.Close()
	// The policy says which derived values to request. These are values that rebuilders
	// compute from a built file and vote on, such as an rpm header.
	if c.Policy == nil && a.settings.Trust != "" {
		if c.Policy, err = a.newestPolicy(ctx, c.Conn); err != nil { // a recipe can be submitted without the policy
			c.Progress.Warnf("the request asks for no derived values, because the newest policy is unavailable: %v", err)
		}
	}
	defer a.watchHealth(ctx, c.Conn)()
	// The files of the user's own build (--claim) need no download, and are compared with
	// the rebuilt files if they differ.
	flags.Local = prepared.Claimed
	flags.noEnvironment = source.NoEnvironment
	// Record how to build a .dsc locally, for the advice after a conflict. A suite without
	// package archives gives it no build environment.
	if recipe.IsDSC(source.Name) {
		flags.dsc = source.Name
		flags.noEnvironment = source.NoEnvironment || !c.HasArchives(source.Statement.Suite)
	}
	batch, err := c.SubmitSource(ctx, prepared)
	// The commit is already signed, with files that differ from the claimed files.
	if signed, ok := errors.AsType[*submit.SignedOtherwiseError](err); ok {
		a.printClaimDifferences(ctx, c, signed.Release, flags)
	}
	if err != nil {
		return err
	}
	defer batch.Catalogs.Close()
	if prepared.IsTag() && flags.output == "github" {
		isPrerelease := source.FinalVersions.IsPrerelease(batch.Releases[0].Statement.Version)
		if err := appendTo(a.getenv("GITHUB_OUTPUT"), fmt.Sprintf("prerelease=%t\n", isPrerelease)); err != nil {
			return err
		}
	}
	return a.followSubmitted(ctx, c, batch, flags)
}

// submitPolicy submits the signed policy in file and prints the result. It does not show
// what the policy changes.
func (a *app) submitPolicy(ctx context.Context, file, output string) error {
	if err := console.OneOf("output", output, "text", "json"); err != nil {
		return err
	}
	p, policies, err := a.sendPolicy(ctx, a.adminClient(), file)
	if err != nil {
		return err
	}
	a.advanceTrust(policies)
	if output == "json" {
		return a.PrintJSON(submitDocument{Schema: schemaSubmit, Policy: p.Digest})
	}
	a.reportAccepted(p)
	a.noteSeparateBus()
	return nil
}

// reportAccepted prints the policy's digest for scripts, and the result for people.
func (a *app) reportAccepted(p *policy.Version) {
	a.Printf("%v", p.Digest)
	a.Donef("policy %d is accepted", p.Serial)
}

// tryPolicy shows what submitPolicy would change.
func (a *app) tryPolicy(ctx context.Context, file, output string) error {
	return a.withResult(output, func() (any, error) {
		current, next, err := a.adminClient().TryPolicy(ctx, file, a.settings.Name)
		if err != nil {
			return nil, err
		}
		return a.reportDryRun(current, next), nil
	})
}

// noteSeparateBus prints how a separate bus updates its accounts. It prints nothing if the
// configuration file is in an installation's own directory, where the coordinator is
// assumed to run the bus.
func (a *app) noteSeparateBus() {
	if settings, _ := a.configFile(); setup.DirOfSettings(settings) == "" {
		a.Notef("a separate bus updates its accounts automatically if its hosts have run reprosign join --role bus")
	}
}

// sendPolicy submits the policy in file. It returns that policy, and the accepted policies
// for [app.advanceTrust].
//
// It replaces client.Connect, so that connecting also fetches the earlier policies and
// prints the coordinator's health warnings, except those that the new policy may make
// obsolete. After the submission, it prints the warnings about the new policy and about the
// certificates that are still in use.
func (a *app) sendPolicy(ctx context.Context, client statement.Client, file string) (*policy.Version, []*attest.Envelope, error) {
	var certificateFindings []health.Finding
	var earlier []*attest.Envelope
	client.Connect = func(ctx context.Context) (*bus.Conn, error) {
		conn, err := a.connect(ctx)
		if err == nil {
			earlier = a.policiesForTrust(ctx, conn)
			// WatchHealth polls before it returns. Call its stop function immediately, so
			// that it does not go on polling in the background.
			query.WatchHealth(ctx, conn, func(f health.Finding) {
				switch {
				case f.FromPolicy(): // These findings are about the policy that is being replaced.
				// A policy can be accepted while the log is stalled, and may repair it.
				case f.Topic == health.Witness, f.Topic == health.Log:
				case f.Topic == health.Certificate: // The new policy may remove the certificate.
					certificateFindings = append(certificateFindings, f)
				default:
					a.printWarning(f)
				}
			})()
		}
		return conn, err
	}
	p, err := client.SubmitPolicy(ctx, file, a.settings.Name)
	if err != nil {
		return nil, nil, err
	}
	for _, f := range append(health.WithoutRetired(certificateFindings, &p.Policy), health.OfPolicy(&p.Policy, time.Now())...) {
		if f.ForEverybody() {
			a.printWarning(f)
		}
	}
	return p, append(earlier, p.Envelope), nil
}
