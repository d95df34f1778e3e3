package verify

import (
	"strings"

	"github.com/reprosign/reprosign/internal/indexformat"
)

// ApprovedEvidenceOf returns where the evidence of an approved file is kept: beside it.
func ApprovedEvidenceOf(path string) string { return path + indexformat.EvidenceEnding }

// TagEvidence returns the name of the file with the evidence of an approved tag.
func TagEvidence(tag string) string {
	return strings.ReplaceAll(tag, "/", "_") + indexformat.EvidenceEnding
}
