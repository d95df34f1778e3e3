package hsmbackup

import (
	"bytes"
	"errors"
	"fmt"
)

// maxSize is the largest size of a backup, in bytes.
const maxSize = 256 << 20

// A NetHSM backup consists of the header, a version byte, length-prefixed fields and, from
// version 1, an end mark. The first few fields describe the backup, and each later field is
// a key, a user or a setting.
const (
	header     = "_NETHSM_BACKUP_"
	lengthSize = 3
)

// formats are the known formats, indexed by the version byte. Firmware before 4.0 writes
// version 0, whose end is not marked.
var formats = []struct {
	metadataFields int
	end            string
}{
	{3, ""},
	{5, "\x00\x00\x00_NETHSM_BACKUP_END_"},
}

var errDamaged = errors.New("the backup is truncated or damaged")

// checkComplete checks the structure of a backup, as far as that is possible without the
// backup passphrase. An unknown version passes: after a firmware update, an unchecked
// backup is better than none.
func checkComplete(data []byte) error {
	_, err := countEntries(data)
	return err
}

// countEntries returns how many keys, users and settings a backup has; 0 for an unknown version.
func countEntries(data []byte) (int, error) {
	rest, ok := bytes.CutPrefix(data, []byte(header))
	switch {
	case len(data) > maxSize:
		return 0, fmt.Errorf("the backup has more than %d bytes", maxSize)
	// Data that ends within the header is a truncated backup, which the next case reports.
	case !ok && !bytes.HasPrefix([]byte(header), data):
		return 0, errors.New("not a backup of a NetHSM")
	case !ok || len(rest) == 0:
		return 0, fmt.Errorf("%w: it ends in its header", errDamaged)
	case int(rest[0]) >= len(formats):
		return 0, nil
	}
	format := formats[rest[0]]
	rest, ok = bytes.CutSuffix(rest[1:], []byte(format.end))
	if !ok {
		return 0, fmt.Errorf("%w: the mark at its end is missing", errDamaged)
	}
	fields := 0
	for ; len(rest) > 0; fields++ {
		size := 0
		if len(rest) >= lengthSize {
			size = int(rest[0])<<16 | int(rest[1])<<8 | int(rest[2])
		}
		if size == 0 || size > len(rest)-lengthSize {
			return 0, fmt.Errorf("%w: field %d is incomplete", errDamaged, fields+1)
		}
		rest = rest[lengthSize+size:]
	}
	if fields <= format.metadataFields {
		return 0, fmt.Errorf("%w: it has no content", errDamaged)
	}
	return fields - format.metadataFields, nil
}
