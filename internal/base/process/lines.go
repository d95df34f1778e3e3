package process

import (
	"bytes"
	"io"
	"sync"
)

// maxLine is the length in bytes from which a line without an end is written in pieces.
const maxLine = 64 << 10

// lineWriter writes the output of several programs, whole lines at a time.
type lineWriter struct {
	mu  sync.Mutex
	out io.Writer
}

func (l *lineWriter) of(prefix string) *prefixWriter { return &prefixWriter{to: l, prefix: prefix} }

// prefixWriter writes lines with a prefix. What has no end yet waits for it.
type prefixWriter struct {
	to     *lineWriter
	prefix string

	mu   sync.Mutex
	rest []byte
}

// Write implements io.Writer. A terminal that is gone must not stop the program: there are no errors.
func (p *prefixWriter) Write(data []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rest = append(p.rest, data...)
	for {
		i := bytes.IndexByte(p.rest, '\n')
		if i < 0 && len(p.rest) < maxLine {
			return len(data), nil
		}
		if i < 0 {
			i = maxLine - 1
		}
		p.to.write(p.prefix, bytes.TrimSuffix(p.rest[:i+1], []byte("\n")))
		p.rest = p.rest[i+1:]
	}
}

// flush writes what has no end.
func (p *prefixWriter) flush() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.rest) > 0 {
		p.to.write(p.prefix, p.rest)
		p.rest = nil
	}
}

func (l *lineWriter) write(prefix string, line []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, _ = l.out.Write(append(append([]byte(prefix), line...), '\n'))
}
