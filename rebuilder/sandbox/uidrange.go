package sandbox

import (
	"fmt"
	"strconv"
	"strings"
)

// idRange is a range of user ids, and of the group ids with the same numbers.
type idRange struct{ first, count uint64 }

// The ranges in which builds may have their uids.
var (
	// highUIDs are above the accounts of people and services. They end at 2^31, because
	// some programs treat higher ids as negative.
	highUIDs = idRange{1 << 16, 1<<31 - 1<<16}
	// spareUIDs are for containers that have only 65,536 ids. They are above the uids that useradd
	// gives out, in a gap between the ranges that systemd uses.
	spareUIDs = idRange{60_800, 384}
)

// parseRange parses the first id and the size of a range. It returns an empty range unless
// both are unsigned 32-bit numbers.
func parseRange(first, count string) idRange {
	f, firstErr := strconv.ParseUint(first, 10, 32)
	c, countErr := strconv.ParseUint(count, 10, 32)
	if firstErr != nil || countErr != nil {
		return idRange{}
	}
	return idRange{f, c}
}

// String names the first and the last id, as usermod takes them.
func (r idRange) String() string { return fmt.Sprintf("%d-%d", r.first, r.first+r.count-1) }

// overlap counts the ids that are in both ranges.
func (r idRange) overlap(other idRange) uint64 {
	first := max(r.first, other.first)
	end := min(r.first+r.count, other.first+other.count)
	return max(first, end) - first
}

func (r idRange) within(other idRange) bool { return r.overlap(other) == r.count }

// forBuilds reports whether r lies within one of the ranges in which builds may have their
// uids.
func (r idRange) forBuilds() bool { return r.within(highUIDs) || r.within(spareUIDs) }

func (cfg Config) uids() idRange { return idRange{uint64(cfg.UIDBase), uint64(cfg.UIDCount)} }

// maps reports whether all ids of r exist in the user namespace of this process.
func (h host) maps(r idRange) bool {
	for _, file := range []string{"/proc/self/uid_map", "/proc/self/gid_map"} {
		if !h.exists(file) {
			continue // a kernel without user namespaces has all ids
		}
		var mapped uint64
		// Each line has the first id inside the namespace, the first id outside, and a
		// count.
		for line := range strings.Lines(h.read(file)) {
			if fields := strings.Fields(line); len(fields) == 3 {
				mapped += r.overlap(parseRange(fields[0], fields[2]))
			}
		}
		if mapped < r.count {
			return false
		}
	}
	return true
}

// defaultUIDBase returns the first of count build uids, for a configuration that sets none.
func (h host) defaultUIDBase(count uint32) uint32 {
	if h.maps(idRange{DefaultUIDBase, uint64(count)}) {
		return DefaultUIDBase
	}
	return uint32(spareUIDs.first)
}

// checkUIDs returns an error if builds cannot use the ids of r: they are not mapped in this
// user namespace, or they are outside highUIDs and assigned to an account or group.
func (h host) checkUIDs(r idRange) error {
	if !h.maps(r) {
		advice := "give the container at least 65536 user and group ids"
		if h.maps(spareUIDs) {
			advice = "remove the setting uid_base"
		}
		return &advisedError{fmt.Errorf("the build uids %v do not exist in this container", r), advice}
	}
	if r.within(highUIDs) {
		return nil
	}
	// Only convention keeps the spare ids free. An account with such an id could change a
	// build, and a build could read that account's files.
	for _, file := range []string{"/etc/passwd", "/etc/group", "/etc/subuid", "/etc/subgid"} {
		for _, row := range h.table(file) {
			// passwd and group have the id in the third field. subuid and subgid have
			// name:first:count.
			assigned := parseRange(row[2], "1")
			if strings.HasPrefix(file, "/etc/sub") {
				assigned = parseRange(row[1], row[2])
			}
			if r.overlap(assigned) > 0 {
				err := fmt.Errorf("%s gives one of the build uids %v to %q", file, r, row[0])
				return &advisedError{err, fmt.Sprintf("change that entry, or set a rebuilder's uid_base to unused ids within %v", spareUIDs)}
			}
		}
	}
	return nil
}
