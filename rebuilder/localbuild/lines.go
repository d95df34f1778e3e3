package localbuild

import "bytes"

// maxLine is the length in bytes at which lineWriter truncates a line.
const maxLine = 1000

// lineWriter is an io.Writer that calls line with each non-empty line written to it,
// without the newline. Call flush to emit a final line that lacks a newline.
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

// flush emits the buffered line, unless it is empty.
func (w *lineWriter) flush() {
	if len(w.unfinished) > 0 {
		w.line(string(w.unfinished))
		w.unfinished = w.unfinished[:0]
	}
}
