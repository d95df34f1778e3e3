package publish

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// Limits of one round. The signer reads each new rpm package, and has only 50 seconds per
// index. So a run, which applies one [Publication] to one index, adds many rpm packages in
// several rounds, each with its own signed index. These limits leave the signer enough time
// on a slow machine. A package above maxRoundBytes is the only new package of its round.
const (
	maxRoundPackages = 1000
	maxRoundBytes    = 256 << 20
)

// publishInRounds publishes the run's index in as many rounds as needed, and passes the
// result of each round to report.
func (run *publishRun) publishInRounds(ctx context.Context, report func(*signindex.Result) error) error {
	rounds, err := run.splitIntoRounds()
	if err != nil {
		return err
	}
	for i, files := range rounds {
		round := run.newRound(i, files)
		if len(rounds) > 1 {
			run.Progress.Notef("round %d of %d adds %s, because the signer reads only some packages at once", i+1, len(rounds), words.Count(len(files), "package"))
		}
		result, err := round.publishOnce(ctx)
		run.cache = round.cache
		if result != nil {
			err = errors.Join(report(result), err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// newRound returns the run for round i, counted from 0, which adds files.
func (run *publishRun) newRound(i int, files []string) *publishRun {
	round := &publishRun{Client: run.Client, request: run.request.forRound(i, files), target: run.target, format: run.format, cache: run.cache}
	if i == 0 {
		// The continuation, which is what the next index takes over from a remote, must be
		// applied only once.
		round.continuation = run.continuation
	}
	if cached := run.request.signedRPMs.Last; i == 0 && cached != nil {
		// Reuse the parsed packages of the last signed rpm index.
		round.cache = cached.Cache
	}
	return round
}

// forRound returns the publication for the given round, which adds files. Only the first
// round removes, restores or supersedes.
func (p Publication) forRound(round int, files []string) Publication {
	p.Add = files
	if round > 0 {
		p.Remove = nil
		p.Restore = false
		p.Supersede = false
		p.isLaterRound = true
	}
	return p
}

// splitIntoRounds returns the files to add in each round. Only an rpm index can need more
// than one round. The first round includes all files that are already listed. A rollback is
// a single change, so it is never split.
func (run *publishRun) splitIntoRounds() ([][]string, error) {
	if !run.format.SignerReadsPackages || run.request.IsRollback {
		return [][]string{run.request.Add}, nil
	}
	rounds := [][]string{nil}
	var added []newFile
	for _, path := range run.request.Add {
		if run.isListed[path] {
			rounds[0] = append(rounds[0], path)
			continue
		}
		file, err := run.describeNew(path)
		if err != nil {
			return nil, err
		}
		added = append(added, file)
	}
	// The highest version of a package comes first, so that an early round does not offer
	// clients a lower version.
	slices.SortStableFunc(added, func(a, b newFile) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), run.format.CompareVersions(b.Version, a.Version))
	})
	var packages, bytes int64
	for _, file := range added {
		if packages == maxRoundPackages || packages > 0 && bytes+file.size > maxRoundBytes {
			rounds = append(rounds, nil)
			packages = 0
			bytes = 0
		}
		last := len(rounds) - 1
		rounds[last] = append(rounds[last], file.Path)
		packages++
		bytes += file.size
	}
	return rounds, nil
}

// newFile is a package that the signer has to read.
type newFile struct {
	repodir.PackageFile

	size int64
}

func (run *publishRun) describeNew(path string) (newFile, error) {
	info, err := os.Stat(path)
	if err != nil {
		return newFile{}, err
	}
	file, err := repodir.InspectFor(run.format.Name, path)
	return newFile{file, info.Size()}, err
}
