package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/internal/service/about"
)

// flagGroup is a set of flags that the help lists under the heading "Flags for PURPOSE".
// The names are separated by spaces.
type flagGroup struct{ purpose, names string }

// These groups belong to several commands.
var (
	importGroup      = flagGroup{"a signing key that you have already", "import-key import-passphrase fingerprint certificate"}
	deviceGroup      = flagGroup{"the HSM", "hsm-pin hsm-trust hsm-admin-passphrase hsm-unlock-passphrase hsm-backup-passphrase holder threshold share"}
	signerGroup      = flagGroup{"the signer and its HSM", "signer-config shared namespace-passphrase new-signer-passphrase share"}
	policyFilesGroup = flagGroup{"the files of the policy", "policy trust out"}
)

// flagGroups maps a command's path to the groups into which its flags are divided.
// Frequently used flags are in no group, so that the help lists them first.
var flagGroups = map[string][]flagGroup{
	"reprosign init": {
		importGroup,
		deviceGroup,
		{"access from other machines", "address public-dashboard"},
		{"separate servers", "database bus bus-ca"},
		{"rebuilding Debian's packages", "snapshots buildinfo"},
	},
	"reprosign join": {
		{"rebuilders and publishers", "arch operator admin admin-key key"},
		{"an encrypted invitation", "identity passphrase-file"},
		{"servers", "address public-dashboard listen url tls-cert tls-key witness"},
		{"monitors", "webhook dashboard hsm-count"},
		{"signers", "hsm user-id key-type"},
		importGroup,
		deviceGroup,
	},
	"reprosign build": {
		{"a project in Git", "source version rules"},
		{"a .dsc", "build build-options url-base"},
		{"the build environment", "no-environment debian suite trust archive-keyring"},
	},
	"reprosign submit": {
		{"waiting", "timeout for evidence binary-signatures"},
		{"a Git tag", "commit rules final-versions yes"},
		{"a .dsc or a published package", "build build-options url-base packaging archive-keyring cache"},
		{"a recipe", "recipe source version inputs"},
		{"special requests", "urgent claim-public claim-set no-source-check"},
		{"submitting a policy", "policy dry-run"},
	},
	"reprosign restore": {
		{"what has happened since the backup", "remote evidence drop-policy"},
	},
	"reprosign policy new": {
		{"the parties", "admin coordinator signer publisher rebuilder witness"},
	},
	"reprosign policy edit": {
		{"removing a party", "remove-publisher remove-rebuilder remove-admin remove-witness remove-monitor remove-coordinator remove-signer"},
		{"how many must agree", "threshold admin-threshold settle settle-from-quorum"},
		{"stolen keys", "stolen since"},
		{"replacing a signing key", "add-certificate beside remove-certificate"},
		{"releases from Git", "tag-key signed-tags-only remove-tag-key remove-tag-rule image remove-image debian"},
		{"indexes and packages", "index relations keep-exempted exempt-names rpm-headers"},
		{"approvals", "approval remove-approval approver replace-approver remove-approver"},
		{"the log and its witnesses", "witness witness-quorum checkpoint-interval log-operator"},
		{"rebuilding Debian's packages", "snapshots buildinfo"},
		policyFilesGroup,
	},
	"reprosign suite add": {
		{"releases from Git", "git rpm debian image tag-key signed-tags-only"},
		importGroup, signerGroup, policyFilesGroup,
	},
	"reprosign index add":        {importGroup, signerGroup, policyFilesGroup},
	"reprosign approvals enable": {importGroup, signerGroup, policyFilesGroup},
}

// groupFlags groups the flags of a command and of all commands below it. The flags of the bus come last.
func groupFlags(cmd *cobra.Command) {
	for _, group := range flagGroups[cmd.CommandPath()] {
		about.GroupFlags(cmd, "Flags for "+group.purpose, strings.Fields(group.names)...)
	}
	var busFlagNames []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if _, marked := f.Annotations[busAnnotation]; marked {
			busFlagNames = append(busFlagNames, f.Name)
		}
	})
	about.GroupFlags(cmd, "Flags for the bus (usually set in the configuration file)", busFlagNames...)
	for _, below := range cmd.Commands() {
		groupFlags(below)
	}
}
