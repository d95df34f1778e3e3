package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// caBundlePath is the first path at which Go programs look for CA certificates.
const caBundlePath = "etc/ssl/certs/ca-certificates.crt"

// buildLayer returns the image's only layer as a tar archive, both compressed and
// uncompressed. It contains the files in the directory programs, and the CA certificates
// from the file roots.
func buildLayer(programs, roots string, created time.Time) (packed, unpacked []byte, err error) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	add := func(name string, mode int64, data []byte) error {
		header := &tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: mode, Size: int64(len(data)), ModTime: created, Format: tar.FormatUSTAR}
		if name[len(name)-1] == '/' {
			header.Typeflag = tar.TypeDir
		}
		if err := w.WriteHeader(header); err != nil {
			return err
		}
		_, err := w.Write(data)
		return err
	}
	bundle, err := pemBundle(roots)
	if err != nil {
		return nil, nil, err
	}
	for _, directory := range []string{"etc/", "etc/ssl/", "etc/ssl/certs/", "usr/", "usr/bin/"} {
		if err := add(directory, 0o755, nil); err != nil {
			return nil, nil, err
		}
	}
	if err := add("tmp/", 0o1777, nil); err != nil {
		return nil, nil, err
	}
	if err := add(caBundlePath, 0o644, bundle); err != nil {
		return nil, nil, err
	}
	files, err := os.ReadDir(programs) // sorted by name
	if err != nil {
		return nil, nil, err
	}
	for _, file := range files {
		data, err := os.ReadFile(filepath.Join(programs, file.Name()))
		if err != nil {
			return nil, nil, err
		}
		if err := add("usr/bin/"+file.Name(), 0o755, data); err != nil {
			return nil, nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, nil, err
	}
	var compressed bytes.Buffer
	z := gzip.NewWriter(&compressed)
	if _, err := z.Write(archive.Bytes()); err != nil {
		return nil, nil, err
	}
	if err := z.Close(); err != nil {
		return nil, nil, err
	}
	return compressed.Bytes(), archive.Bytes(), nil
}

// pemBundle reads a file of concatenated DER certificates, and returns them in PEM format.
func pemBundle(file string) ([]byte, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	certificates, err := x509.ParseCertificates(data)
	if err != nil {
		return nil, fmt.Errorf("parsing the certificates in %s: %w", file, err)
	}
	if len(certificates) == 0 {
		return nil, fmt.Errorf("%s has no certificates", file)
	}
	var bundle bytes.Buffer
	for _, c := range certificates {
		if err := pem.Encode(&bundle, &pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}); err != nil {
			return nil, err
		}
	}
	return bundle.Bytes(), nil
}
