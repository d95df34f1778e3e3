package setup

import (
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// pathFields returns pointers to the fields of s that contain paths.
func pathFields(s *settings.CLI) []*string {
	return []*string{&s.Key, &s.Trust, &s.NATS.Seed, &s.NATS.CA}
}

// FollowMovedPublisher adjusts the paths in s if a publisher's directory was moved, and its
// settings have absolute paths, as earlier versions of join wrote them. file is the file
// from which s was read. It detects a move by the publisher's seed (its private key for the
// bus), and changes nothing while the seed is still in the former directory.
func FollowMovedPublisher(file string, s *settings.CLI) {
	seed := filepath.Join("private", publisherName, seedFile)
	former, hasDefaultPath := strings.CutSuffix(s.NATS.Seed, "/"+seed)
	if file == "" || !hasDefaultPath || osfile.NameExists(s.NATS.Seed) {
		return
	}
	dir := filepath.Dir(file)
	if !osfile.NameExists(filepath.Join(dir, seed)) {
		return
	}
	for _, path := range pathFields(s) {
		name, isInside := strings.CutPrefix(*path, former+"/")
		if isInside && osfile.NameExists(filepath.Join(dir, name)) {
			*path = config.InputPath(file, name)
		}
	}
}
