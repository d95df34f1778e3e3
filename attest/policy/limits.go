package policy

import (
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Limits of a policy. They keep every check and every verdict cheap, and a
// decision's list of votes within bounds.
const (
	// MaxPolicy bounds a policy, as canonical JSON and as YAML, in bytes.
	MaxPolicy = 256 << 10
	// MaxAdmins bounds the admins: each may put one signature on the envelope.
	MaxAdmins = attest.MaxSignatures
	// MaxApprovers bounds the approvers that are not admins.
	MaxApprovers = 256
	// MaxParties bounds the coordinators, the signers, and the monitors.
	MaxParties    = 64
	MaxPublishers = 1024
	MaxRebuilders = 128
	MaxSuites     = 128
	// MaxEntries bounds the general lists of names or patterns in a publisher, a rebuilder
	// or a suite.
	MaxEntries = 1024
	// MaxCertificates bounds a suite's certificates for artifacts, old and new together.
	MaxCertificates = 8
	// MaxIndexCertificates bounds the certificates of an index: the old and the new one
	// while its key is replaced.
	MaxIndexCertificates = 2
	// MaxApprovedCertificates bounds a suite's certificates with [UseApproved] in the same way.
	MaxApprovedCertificates = 2
	// MaxSecureBootCertificates bounds a suite's certificates for Secure Boot in the same way.
	MaxSecureBootCertificates = 2
	// MaxTagKeys bounds the keys of one [TagRule], which lists the keys that may sign a
	// source's Git tags.
	MaxTagKeys = 64
	// MaxTagKey bounds an OpenPGP key of a tag rule, in bytes. An RSA key of 4,096 bits
	// with three subkeys has 6 KB.
	MaxTagKey = 32 << 10
	// maxSSHKey bounds an SSH key as text, in bytes. It admits RSA with 16,384 bits, which
	// is the most that OpenSSH reads.
	maxSSHKey = 3072
	// MaxImageReference bounds the name and the digest of a container image, in bytes.
	MaxImageReference = 384
	// MaxStolen bounds the keys that a policy declares stolen.
	MaxStolen = 1024
	// MaxWitnesses bounds the witnesses. Together with the log's own signature, a
	// checkpoint then has at most the 16 signatures that every C2SP reader must accept.
	MaxWitnesses = 15
	// MaxQuota bounds the releases that a publisher may have open at one time.
	MaxQuota = 1_000_000
	// MaxListed bounds the statements of one rebuilder that a verdict lists. Two votes are
	// enough to prove an equivocation; the rest is room for failure reports, such as after
	// a crash.
	MaxListed = 8

	// MaxValidity is the longest time from issue to expiry: a leap year.
	MaxValidity = 366 * 24 * time.Hour
	// MaxDeadline is the longest time that a suite may wait for its rebuilders.
	MaxDeadline = 90 * 24 * time.Hour
	// DefaultMaxCheckpointAge is how old a signer's newest checkpoint of the log may be
	// when it signs, for a suite that does not set MaxCheckpointAge.
	DefaultMaxCheckpointAge = time.Hour
	// MaxCheckpointInterval bounds the time between checkpoints, so that commands and
	// monitors that wait for a checkpoint do not time out.
	MaxCheckpointInterval = 5 * time.Minute
	// LongestCheckpointAge is the largest MaxCheckpointAge that a suite may set.
	LongestCheckpointAge = 7 * 24 * time.Hour
	// MaxRetries bounds the attempts after the first.
	MaxRetries = attest.MaxAttempts - 1
	// maxUnbroken bounds the run of consecutive policies that [Chain.To] keeps in an
	// evidence bundle, so that a verifier can walk back from a newer policy to an older
	// one. Even if all are of the maximum size, they leave room for the rest of the bundle.
	maxUnbroken = 64
	// Grace is how long after its deadline a release whose quorum is complete may still be
	// decided. It is also how far in the future a policy or an approval may be dated.
	Grace = 10 * time.Minute

	// slsaReproducers is how many builders SLSA 1.2 requires for SLSA_BUILD_REPRODUCED.
	slsaReproducers = 2

	// maxSerial keeps serials exact in JSON.
	maxSerial = 1<<53 - 1

	// The lowest admin threshold, and the lowest threshold of a suite or approval rule,
	// that a policy may have without being marked insecure.
	secureAdmins    = 2
	secureThreshold = 2
)
