package bus

import "github.com/reprosign/reprosign/attest"

// Differences says where the builds of a release differ, and what is known about why. It
// exists only after the release's embargo.
type Differences struct {
	Builds []BuildOf `json:"builds"` // by rebuilder
	// Files are the artifacts that differ; Alike is the number of the others.
	Files []DifferingFile `json:"files"`
	Alike int             `json:"alike"`
	// NotCompared says why the builds are not compared with the publisher's files, from which
	// they differ, and what to do. It is empty in all other cases.
	NotCompared string `json:"notCompared,omitzero"`
	// Environment compares what the signed statements say of the machines. Rows that
	// differ come first.
	Environment []EnvironmentRow `json:"environment"`
}

// BuildOf is one rebuilder's signed statement about its build.
type BuildOf struct {
	Rebuilder string         `json:"rebuilder"`
	Operator  string         `json:"operator"`
	View      string         `json:"view"` // as in [VoteStatus]
	Outcome   attest.Outcome `json:"outcome"`
	Statement attest.Digest  `json:"statement"`
	Log       *LogOf         `json:"log,omitzero"` // if the coordinators have it
}

// LogOf is the end of a build log.
type LogOf struct {
	SHA256 attest.Digest `json:"sha256"`
	Size   int64         `json:"size"`
	URL    string        `json:"url,omitzero"` // on the dashboard
}

// DifferingFile is an artifact of which not all builds gave the same version, or the
// published one.
type DifferingFile struct {
	Name     string        `json:"name"`
	Versions []FileVersion `json:"versions"`
	// Absent are the rebuilders whose builds gave no file of this name.
	Absent      []string       `json:"absent,omitzero"`
	Comparisons []ComparisonOf `json:"comparisons,omitzero"`
}

// FileVersion is a version of an artifact. The first one, A, is the agreed one or, if
// there is none, the one that most rebuilders built.
type FileVersion struct {
	Letter     string        `json:"letter"` // A, B, C …
	SHA256     attest.Digest `json:"sha256"`
	Size       int64         `json:"size"`
	Rebuilders []string      `json:"rebuilders"`
	Published  bool          `json:"published,omitzero"` // a public claim names it; perhaps no rebuilder got it
}

// ComparisonOf is what diffoscope says about two versions of a file. It is help from one
// rebuilder and no evidence.
type ComparisonOf struct {
	Number  int    `json:"number"`
	First   string `json:"first"`            // the letter of a version
	Second  string `json:"second"`           // the letter of a version
	Outcome string `json:"outcome,omitzero"` // empty until it is made
	MadeBy  string `json:"madeBy,omitzero"`  // the rebuilder
	Head    string `json:"head,omitzero"`    // its first lines
	Size    int64  `json:"size,omitzero"`    // of the whole text
	URL     string `json:"url,omitzero"`     // of the whole text, on the dashboard
}

// EnvironmentRow is one fact about the machines that built.
type EnvironmentRow struct {
	Name    string   `json:"name"`
	Differs bool     `json:"differs"`
	Values  []string `json:"values"` // in the order of the builds; empty if a statement does not say
}
