package image

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/source/image/imagetest"
)

func applyBytes(t *testing.T, to *tree, layer []byte) error {
	t.Helper()
	return to.apply(t.Context(), io.NewSectionReader(bytes.NewReader(layer), 0, int64(len(layer))))
}

func TestEntriesAreCountedOverAllLayers(t *testing.T) {
	t.Parallel()
	to, layer := newTree(t.TempDir(), 1<<20), imagetest.Layer(t, imagetest.File("a", ""))
	to.entries = maxEntries - 1
	if err := applyBytes(t, to, layer); err != nil {
		t.Fatal(err)
	}
	if err := applyBytes(t, to, layer); !errors.Is(err, ErrRefused) {
		t.Errorf("one more entry: %v", err)
	}
}

// The input is a list of entries, since few changes of a tar file keep its checksums valid. Each
// line is a type, a name and a target; an empty line begins the next layer.
func FuzzLayers(f *testing.F) {
	f.Add([]byte("5 a\n0 a/b\n2 c ..\n1 d a/b\n\n0 a/.wh..wh..opq\n2 a /\n0 a/.wh.b\n3 e\n0 c/f"))
	f.Fuzz(func(t *testing.T, input []byte) {
		top := t.TempDir()
		to := newTree(filepath.Join(top, "image"), 1<<20)
		if err := os.Mkdir(to.dir, 0o755); err != nil {
			t.Fatal(err)
		}
		for text := range bytes.SplitSeq(input, []byte("\n\n")) {
			if err := applyBytes(t, to, layerOf(text)); errors.Is(err, ErrRefused) {
				break
			} else if err != nil {
				t.Fatalf("the machine is blamed: %v", err)
			}
		}
		err := filepath.WalkDir(top, func(name string, d fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := d.Info()
			if err == nil && (info.Mode()&^(fs.ModePerm|fs.ModeDir|fs.ModeSymlink|fs.ModeSticky) != 0 || filepath.Dir(name) == top && name != to.dir) {
				t.Errorf("%q has the mode %v", name, info.Mode())
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func layerOf(text []byte) []byte {
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	for line := range bytes.Lines(text) {
		if words := append(bytes.Fields(line), nil); len(words) > 2 {
			_ = w.WriteHeader(&tar.Header{Typeflag: words[0][0], Name: string(words[1]), Linkname: string(words[2]), Mode: 0o6555}) // else it is left out
		}
	}
	return layer.Bytes()
}

func FuzzManifest(f *testing.F) {
	const digest = `"digest":"sha256:1111111111111111111111111111111111111111111111111111111111111111"`
	f.Add([]byte(`{"schemaVersion":2,"manifests":[{"mediaType":"` + manifestTypes[1] + `",` + digest + `,"platform":{"os":"linux","architecture":"amd64"}}]}`))
	f.Add([]byte(`{"schemaVersion":2,"config":{"mediaType":"` + configTypes[0] + `"},"layers":[{"mediaType":"` + layerTypes[0] + `",` + digest + `,"size":1}]}`))
	f.Add([]byte(`{"os":"linux","architecture":"amd64","config":{"Env":["A=1"]}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := parseManifest(data)
		switch {
		case err != nil:
		case m.Config == nil:
			_, err = m.choose("amd64")
		default:
			err = m.checkImage(1 << 20)
		}
		_, configErr := parseConfig(data, "amd64")
		for _, err := range []error{err, configErr} {
			if err != nil && !errors.Is(err, ErrRefused) {
				t.Errorf("the machine is blamed: %v", err)
			}
		}
	})
}
