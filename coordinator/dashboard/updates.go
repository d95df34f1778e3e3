package dashboard

import "slices"

// livePage is implemented by pages that update themselves while they show an unfinished
// release. Such a page subscribes to a topic of the server-sent events.
type livePage interface {
	// topic returns the topic of the updates that can change the page, or "" if the page
	// shows nothing unfinished.
	topic() string
}

var (
	_ livePage = Home{}
	_ livePage = List{}
	_ livePage = PackagePage{}
	_ livePage = Release{}
	_ livePage = Suite{}
)

// Topics of updates. A release's id or a suite's name follows the prefix.
const (
	topicAll     = "all"
	topicSuite   = "suite/"
	topicRelease = "release/"
)

func (r Release) topic() string {
	// A finished release still changes while a comparison of its builds is pending.
	if r.Final && (r.Differences == nil || !r.Differences.Pending) {
		return ""
	}
	return topicRelease + r.Release.String()
}

// topic follows the suite of the package's unfinished releases, or all suites if they are
// in several. Following single releases would miss the next attempt and other
// architectures, which have their own release IDs.
func (p PackagePage) topic() string {
	topic := ""
	for _, l := range p.Latest {
		switch {
		case l.Final:
		case topic != "" && topic != topicSuite+l.Suite:
			return topicAll
		default:
			topic = topicSuite + l.Suite
		}
	}
	return topic
}

func (h Home) topic() string {
	if slices.ContainsFunc(h.Suites, func(s SuiteShare) bool { return s.Waiting > 0 }) {
		return topicAll
	}
	for _, r := range h.Newest {
		if !r.Final {
			return topicAll
		}
	}
	return ""
}

func (s Suite) topic() string {
	if len(s.Open) == 0 && s.Waiting == 0 {
		return ""
	}
	return topicSuite + s.Name
}

func (l List) topic() string {
	for _, r := range l.Releases {
		switch {
		case r.Final:
		case l.Suite != "":
			return topicSuite + l.Suite
		default:
			return topicAll
		}
	}
	return ""
}
