package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/witness"
)

const (
	witnessName     = "witness"
	witnessSettings = "witness.toml"

	witnessPort = 8081 // as in the annotated settings
	// witnessMetricsPort is far from [DefaultPorts], because a rebuilder that has joined on
	// this machine, but is not running yet, may have chosen a port just above them.
	witnessMetricsPort = 9581
)

// witnessInstall plans the installation of a witness, a party that cosigns the log's
// checkpoints. It deals with three policies:
//   - The pinned policy is the one that the witness has stored in an earlier call.
//   - The offered policies are those in the file that the user has passed to join.
//   - The field trusted is the policy to store now. [witnessInstall.verifyOffered]
//     determines it from the other two.
type witnessInstall struct {
	Place

	name, operator  string
	listen, metrics string
	url             string // empty means that coordinators connect to the address in the settings
	trusted         *policy.Version
}

// witnessFile returns the path of the witness's file with the given name. In the system's
// directory the name gets a prefix, because a rebuilder or another installation there has
// files with the same names.
func (p Place) witnessFile(name string) string {
	if p.System() {
		name = witnessName + "-" + name
	}
	return p.Public(name)
}

func (p Place) witnessKey() string { return p.Private(witnessName, "witness.pem") }

// hasOnlyWitness reports whether p has a witness and no rebuilder.
func (p Place) hasOnlyWitness() bool {
	return osfile.NameExists(p.Public(witnessSettings)) && !osfile.NameExists(p.Private(rebuilderName, seedFile))
}

// joinWitness implements [Installer.Join] for a witness. If the witness exists, it updates
// its pinned policy and log keys.
func (i Installer) joinWitness(ctx context.Context, place Place, o JoinOptions) (Joined, error) {
	j := Joined{Place: place, Role: witnessName, Settings: place.Public(witnessSettings)}
	offered, busURL, err := readOfferedPolicies(o)
	if err != nil {
		return j, err
	}
	w, err := planWitness(ctx, place, o, &offered.Newest().Policy, busURL)
	if err != nil {
		return j, err
	}
	pinned, newest, err := w.verifyOffered(offered)
	if err != nil {
		return j, err
	}
	w.trusted = newest
	j.Trusted = newest
	j.Outcome.Plan = w.plan()
	j.Outcome.Missing, err = j.Outcome.Plan.Missing()
	if err != nil || o.DryRun {
		return j, err
	}
	if place.System() {
		if err := checkUnits(j.Outcome.Plan); err != nil {
			return j, err
		}
	}
	// If the witness is already installed, --url, --address or --operator rewrites its
	// request to the admins.
	if len(j.Outcome.Missing) == 0 && o.URL+o.Address+o.Operator != "" {
		request, err := w.request(ctx)
		if err == nil {
			_, err = rewrite(fileContent{Path: w.witnessFile(requestFile), Data: request, Mode: public})
		}
		if err != nil {
			return j, err
		}
	}
	if err := i.create(ctx, j.Outcome.Plan, "reprosign join"); err != nil {
		return j, err
	}
	if j.Changed, err = w.applyPolicy(pinned, offered); err != nil {
		return j, err
	}
	if err := j.readRequest(w.witnessFile(requestFile)); err != nil || !place.System() {
		return j, err
	}
	return j, i.startServices(ctx, j.Outcome.Plan)
}

// readOfferedPolicies reads the policies in o.Invitation, which is an invitation, a signed
// policy or a trust file. busURL is empty unless the file is an invitation.
func readOfferedPolicies(o JoinOptions) (offered *policy.Chain, busURL string, err error) {
	invitation, _, err := o.readInvitation()
	if err == nil {
		offered, err = policy.Pin(invitation.Policy)
		return offered, invitation.Bus, err
	}
	if !errors.Is(err, errNoInvitation) {
		return nil, "", err
	}
	offered, err = config.LoadPolicy(o.Invitation)
	return offered, "", failure.Advise(err, "pass an invitation, a policy that enough admins have signed, or a trust file")
}

// planWitness checks the options, and fills in their defaults.
func planWitness(ctx context.Context, place Place, o JoinOptions, offered *policy.Policy, busURL string) (w witnessInstall, err error) {
	if err := checkWitnessPlace(place); err != nil {
		return w, err
	}
	earlier, err := earlierRequest(place.witnessFile(requestFile), o)
	if err != nil {
		return w, err
	}
	w = witnessInstall{Place: place, name: cmp.Or(o.Name, earlier.Key.Name()), url: cmp.Or(strings.TrimSuffix(o.URL, "/"), earlier.URL), listen: o.Listen}
	w.operator = cmp.Or(o.Operator, earlier.Operator, policyedit.OperatorIn(offered, w.name))
	if err := checkLogName(w.name); err != nil {
		return w, failure.Usagef("--name: %w", err)
	}
	if err := attest.CheckName(w.operator); err != nil {
		return w, failure.Usagef("--operator: %w", err)
	}
	if w.url != "" {
		if err := policy.CheckWitnessURL(w.url); err != nil {
			return w, failure.Usagef("--url: %w", err)
		}
	}
	if o.Address != "" {
		if err := w.deriveURL(ctx, o); err != nil {
			return w, err
		}
	}
	// A new witness chooses its addresses. An installed one keeps those in its settings.
	if !osfile.NameExists(place.Public(witnessSettings)) {
		return w, w.chooseAddresses(ctx, busURL)
	}
	f, err := readSettings(place.Public(witnessSettings))
	if err != nil {
		return w, err
	}
	w.listen = f.get("listen")
	w.metrics = f.get("metrics")
	if f.get("name") != w.name || cmp.Or(o.Listen, w.listen) != w.listen {
		return w, failure.Advise(failure.Usagef("this witness is called %s and listens at %s", f.get("name"), w.listen),
			"to move it, change listen in %s, and run this command with --url and the new address", f.path)
	}
	return w, nil
}

func checkWitnessPlace(p Place) error {
	switch {
	// A directory is taken if init has set it up, or if another role has joined in it.
	case !p.System() && (osfile.NameExists(p.Public(AnswersFile)) || osfile.NameExists(p.Public(policyFile)) && !osfile.NameExists(p.Private(witnessName, ""))):
		return failure.Advise(failure.Usagef("%s contains another installation", p.Dir), "choose a new directory for the witness with --dir")
	case osfile.NameExists(p.witnessKey()) && !osfile.NameExists(p.witnessFile(policyFile)):
		return failure.Advise(failure.Usagef("%s has a witness that reprosign join did not create", p.Public("")),
			"add the key of the log to logs in %s, or choose a directory for a second witness with --dir", p.Public(witnessSettings))
	}
	return nil
}

// deriveURL sets w.url from o.Address. It also chooses the listen address if there is none
// yet.
func (w *witnessInstall) deriveURL(ctx context.Context, o JoinOptions) error {
	if o.URL != "" {
		return failure.Usagef("pass either --address or --url")
	}
	if err := checkAddress(o.Address); err != nil {
		return failure.New(failure.Usage, err)
	}
	if f, err := readSettings(w.Public(witnessSettings)); err == nil {
		w.listen = f.get("listen")
	}
	if w.listen == "" {
		port, err := freePort(ctx, o.Address, witnessPort)
		if err != nil {
			return err
		}
		w.listen = net.JoinHostPort(listenHost(o.Address), strconv.Itoa(port))
	}
	_, port, _ := net.SplitHostPort(w.listen) // chooseAddresses checks it
	w.url = "http://" + net.JoinHostPort(o.Address, port)
	return nil
}

// chooseAddresses checks or chooses where a new witness listens, and chooses its metrics
// address. The default is loopback if w.url names a proxy, and otherwise the address from
// which this machine reaches busURL.
func (w *witnessInstall) chooseAddresses(ctx context.Context, busURL string) error {
	given := w.listen != ""
	if !given {
		host := loopback
		if w.url == "" {
			host = addressTowards(ctx, busURL)
			if host == "" {
				return failure.Usagef("the witness's address is not known; pass --address HOST, or --url with the address of a proxy")
			}
		}
		port, err := freePort(ctx, host, witnessPort)
		if err != nil {
			return err
		}
		w.listen = net.JoinHostPort(host, strconv.Itoa(port))
	}
	host, port, ok := splitListener(w.listen)
	if !ok || isHostName(host) && !isLocal(host) {
		return failure.Usagef("--listen is %q, expected an IP address and a port, such as 192.0.2.2:%d; --address takes a host name", w.listen, witnessPort)
	}
	if (host == "" || net.ParseIP(host).IsUnspecified()) && w.url == "" {
		return failure.Usagef("--listen %s requires --url or --address, where coordinators reach the witness", w.listen)
	}
	if err := tryListen(ctx, w.listen); given && err != nil {
		return failure.Usagef("--listen: %w", err)
	}
	// Derive the metrics port from the listen port, so that two witnesses on one machine
	// get different ports.
	port, err := freePort(ctx, loopback, int(uint16(port+witnessMetricsPort-witnessPort)))
	w.metrics = net.JoinHostPort(loopback, strconv.Itoa(port))
	return err
}

// addressTowards returns the local IP address from which this machine would connect to the
// URL target, or "". Dialing UDP selects that address without sending anything to target.
func addressTowards(ctx context.Context, target string) string {
	first, _, _ := strings.Cut(target, ",") // a bus may have several servers
	u, err := url.Parse(first)
	if err != nil || u.Host == "" {
		return ""
	}
	conn, err := new(net.Dialer).DialContext(ctx, "udp", u.Host)
	if err != nil {
		return ""
	}
	defer conn.Close()
	host, _, _ := net.SplitHostPort(conn.LocalAddr().String())
	return host
}

func (w witnessInstall) plan() Plan {
	p := part{
		name: witnessName, program: "reprosign witness", file: w.Public(witnessSettings), example: witnessSettings,
		settings: settings.Witness{
			Name: w.name, Key: w.secretSetting(witnessName, "witness.pem", witnessName), Logs: []string{w.trusted.Log.Key.String()},
			State: w.state(witnessName), Listen: w.listen, Metrics: w.metrics,
		},
	}
	plan := Plan{
		Directories: []Directory{{w.Public(""), publicDir}, {w.Public("private"), privateDir}, {w.Private(witnessName, ""), privateDir}},
		Files: []File{
			{w.witnessFile(policyFile), "policy that you trust", public, func(context.Context) ([]byte, error) { return encodePolicy(w.trusted.Envelope) }},
			{w.witnessKey(), "key of the witness", private, newKey(attest.Cosignature)},
			{p.file, "settings of " + p.program, public, func(ctx context.Context) ([]byte, error) {
				if err := w.createState(); err != nil {
					return nil, err
				}
				return p.encode(ctx)
			}},
		},
		Services: []Service{{witnessName, "reprosign-witness.service", []string{w.listen, w.metrics}}},
	}
	if !w.System() {
		process := Process{Name: witnessName, Program: "reprosign", Args: []string{witnessName, "--config", p.file}, Health: w.metrics}
		plan.Files = append(plan.Files, File{w.Public(ProcessesFile), "processes that reprosign run starts", public, func(context.Context) ([]byte, error) {
			return encodeProcesses([]Process{process})
		}})
	}
	plan.Files = append(plan.Files, File{w.witnessFile(requestFile), "your request to the admins", public, w.request})
	return plan
}

// createState creates the witness's initial state, unless it has one. Call it only before
// the settings exist, when the key cannot have cosigned anything: a witness that has lost
// its state must not get an empty one. Under systemd the directory gets its owner when the
// unit starts.
func (w witnessInstall) createState() error {
	if entries, _ := os.ReadDir(w.state(witnessName)); len(entries) > 0 {
		return nil // the witness checks that it belongs to its key
	}
	key, err := config.LoadWitnessKey(w.witnessKey(), w.name)
	if err != nil {
		return err
	}
	return witness.Create(w.state(witnessName), key.VerifierKey)
}

func (w witnessInstall) request(context.Context) ([]byte, error) {
	key, err := config.LoadWitnessKey(w.witnessKey(), w.name)
	if err != nil {
		return nil, err
	}
	return policydiff.JoinRequest{Key: key.VerifierKey, Operator: w.operator, URL: cmp.Or(w.url, "http://"+w.listen)}.To(&w.trusted.Policy).Encode()
}

// verifyOffered verifies that the offered policies are of the witness's installation, and
// that the newer ones follow from its pinned policy. It returns the pinned policy, and the
// newest policy that results. For a new witness, both are the newest offered policy.
func (w witnessInstall) verifyOffered(offered *policy.Chain) (pinned, newest *policy.Version, err error) {
	if !osfile.NameExists(w.witnessFile(policyFile)) {
		return offered.Newest(), offered.Newest(), nil
	}
	own, err := config.LoadPolicy(w.witnessFile(policyFile))
	if err != nil {
		return nil, nil, err
	}
	pinned = own.Newest()
	// If nothing newer is offered, only a common key shows that the offer is of the same
	// installation.
	if offered.Newest().Serial <= pinned.Serial && !overlap(installationKeys(pinned), installationKeys(offered.Newest())) {
		return nil, nil, w.errAnotherInstallation()
	}
	// Begin at the pinned serial, so that Add also rejects a different policy with that
	// serial.
	for _, v := range offered.Since(pinned.Serial - 1) {
		if err := own.Add(v.Envelope); err != nil {
			return nil, nil, failure.Advise(fmt.Errorf("policy %d does not follow from your policy %d: %w", v.Serial, pinned.Serial, err),
				"nothing was changed; if it belongs to the same installation, first run this command with the trust.json of reprosign trust export, which has the policies between")
		}
	}
	newest = own.Newest()
	if newest.Digest == pinned.Digest {
		return pinned, pinned, nil
	}
	return pinned, newest, w.checkDescent(pinned, offered)
}

// applyPolicy does nothing if w.trusted is the pinned policy. Otherwise it adds the log key
// of w.trusted to the witness's settings, and pins that policy. It returns the path of the
// settings file if that changed. The witness keeps its other log keys, because the policy
// may not be in force yet. It drops only the keys of logs that a restore from a backup has
// ended.
func (w witnessInstall) applyPolicy(pinned *policy.Version, offered *policy.Chain) (changed []string, err error) {
	if w.trusted.Digest == pinned.Digest {
		return nil, nil
	}
	f, err := readSettings(w.Public(witnessSettings))
	if err != nil {
		return nil, err
	}
	f.addToList("logs", w.trusted.Log.Key.String())
	for _, key := range endedLogs(append(offered.Since(0), pinned)) {
		f.removeFromList("logs", key.String())
	}
	encodedPolicy, err := encodePolicy(w.trusted.Envelope)
	if f.err != nil {
		err = f.err
	}
	if err == nil {
		changed, err = rewrite(f.content())
	}
	if err == nil {
		_, err = rewrite(fileContent{Path: w.witnessFile(policyFile), Data: encodedPolicy, Mode: public})
	}
	return changed, err
}
