package localbuild

import "bytes"

// maxLine bounds a line that is shown, in bytes.
const maxLine = 1000

// lineWriter calls a function with each line that is written to it.
type lineWriter struct {
	line       func(string)
	unfinished []byte
}

func (w *lineWriter) Write(data []byte) (int, error) {
	for part := range bytes.Lines(data) {
		text, complete := bytes.CutSuffix(part, []byte("\n"))
		w.unfinished = append(w.unfinished, text[:min(len(text), maxLine-len(w.unfinished))]...)
		if complete {
			w.flush()
		}
	}
	return len(data), nil
}

// flush ends the current line, unless it is empty.
func (w *lineWriter) flush() {
	if len(w.unfinished) > 0 {
		w.line(string(w.unfinished))
		w.unfinished = w.unfinished[:0]
	}
}
