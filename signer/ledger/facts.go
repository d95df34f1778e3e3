package ledger

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
)

// ReadFacts calls visit for each fact (the stored meaning of a log entry) in the ledger in
// directory, oldest first, and stops at the first error. It works while a signer has the
// ledger open. It verifies nothing, so use it only for reports.
func ReadFacts(directory string, visit func(translog.Fact) error) error {
	f, err := os.Open(filepath.Join(directory, logName))
	if err != nil {
		return fmt.Errorf("reading the signer's copy of the log: %w", err)
	}
	defer f.Close()
	lines := bufio.NewReader(f)
	for n := 1; ; n++ {
		data, err := durable.ReadLine(lines, maxLine)
		if errors.Is(err, io.EOF) || errors.Is(err, durable.ErrTorn) {
			return nil
		}
		var l line
		if err == nil {
			err = json.Unmarshal(data, &l)
		}
		if err == nil && l.Fact != nil {
			err = visit(*l.Fact)
		}
		if err != nil {
			return fmt.Errorf("reading %s, line %d: %w", f.Name(), n, err)
		}
	}
}

// End returns how many entries the ledger in a directory has, and the leaf hash of the last one.
// Both are zero if there is no ledger. Like [ReadFacts], it is only for reports.
func End(directory string) (entries int64, leaf attest.Digest, err error) {
	begun, err := Begun(directory)
	if err != nil {
		return 0, leaf, err
	}
	if !begun {
		return 0, leaf, nil
	}
	err = ReadFacts(directory, func(f translog.Fact) error {
		entries++
		leaf = f.Leaf
		return nil
	})
	return entries, leaf, err
}
