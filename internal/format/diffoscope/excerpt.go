package diffoscope

import "strings"

// maxSkipped bounds the changed lines that [Excerpt] examines, in bytes. It runs for every page.
const maxSkipped = 2 << 10

// skippedNote stands for what [Excerpt] leaves out.
const skippedNote = "[Lines before the first difference in content are left out.]\n"

// Excerpt returns diffoscope's text from the first difference in content on, with the titles above
// it. The sizes, digests and build ids that diffoscope lists before it only follow from it. A text
// that shows nothing else is returned as it is.
func Excerpt(text []byte) []byte {
	r := &report{budget: maxSkipped}
	r.read(string(text))
	if r.first == nil {
		return text
	}
	top := r.first.headings[0]
	titles := strings.Join(r.first.headings[1:], "")
	if len(top)+len(titles) == r.first.start {
		return text
	}
	return append([]byte(top+skippedNote+titles), text[r.first.start:]...)
}
