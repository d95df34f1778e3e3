package signer

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// checkSpelling returns a refusal if a pending decision, one that is not in the log yet,
// has different content for file under another spelling of its name. A file has two
// spellings: a short name such as SHA256SUMS, and a qualified name such as
// hello@1.2@amd64@SHA256SUMS. [translog.NamedFile.Contradicts] defines a conflict. The caller
// holds p.mu.
func (p *pending) checkSpelling(suite string, file translog.NamedFile, at attest.Time) error {
	qualified := p.qualified[translog.SpellingKeyOf(suite, file.Source, file.Name)]
	for _, name := range append(slices.Clone(qualified), artifactname.Short(file.Name)) {
		reserved, taken := p.names[suiteName{suite, name}]
		if !taken || reserved.until <= at {
			continue
		}
		if file.Contradicts(translog.NamedFile{Source: reserved.source, Version: reserved.version, Name: name, SHA256: reserved.sha256}) {
			return refusal(bus.KindNotReady, "%v was decided a moment ago with other content, under the name %s; "+
				"once that is in the log, or in %v at the latest, this can be judged", file, name, pendingTime)
		}
	}
	return nil
}

// recordSpelling adds name to p.qualified if it is a qualified name, so that checkSpelling
// finds it. The caller holds p.mu.
func (p *pending) recordSpelling(suite, source, name string) {
	if !artifactname.IsQualified(name) {
		return
	}
	if p.qualified == nil {
		p.qualified = map[translog.SpellingKey][]string{}
	}
	key := translog.SpellingKeyOf(suite, source, name)
	if !slices.Contains(p.qualified[key], name) {
		p.qualified[key] = append(p.qualified[key], name)
	}
}

// sweepSpellings rebuilds p.qualified from the names that are still pending. The caller
// holds p.mu.
func (p *pending) sweepSpellings() {
	clear(p.qualified)
	for n, reserved := range p.names {
		p.recordSpelling(n.suite, reserved.source, n.name)
	}
}
