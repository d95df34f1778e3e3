package bus

import (
	"context"

	"github.com/reprosign/reprosign/attest"
)

// Upload is a publisher's report about the way of one index to its host. A publisher
// announces the upload before it requests the signature, and reports the arrival afterwards.
type Upload struct {
	Index      IndexName     `json:"index"`
	Request    attest.Digest `json:"request"`
	Remote     string        `json:"remote"` // the host's address; empty for a directory
	HasArrived bool          `json:"hasArrived,omitzero"`
}

// IndexVersion identifies one version of an index. The zero value stands for no index.
type IndexVersion struct {
	Request attest.Digest `json:"request,omitzero"`
	// Time is when the version was decided, if a host serves it. For the last signed
	// version, it is when that was requested.
	Time     attest.Time `json:"time,omitzero"`
	IsSigned bool        `json:"isSigned,omitzero"` // the coordinators have its signature
}

// HostRecord is what the coordinators know about the host of an index. It comes from the
// reports of publishers and from restores, and is not verified, so use it only for advice.
type HostRecord struct {
	Index  IndexName    `json:"index"`
	Served IndexVersion `json:"served,omitzero"` // zero if it is not known
	Last   IndexVersion `json:"last,omitzero"`
	// IsAnnounced reports whether a publisher has announced the upload of Last, and has not yet
	// reported its arrival.
	IsAnnounced bool   `json:"isAnnounced,omitzero"`
	Remote      string `json:"remote,omitzero"` // empty for a directory
	// Lost names the releases that Served lists, and that a restore has lost.
	Lost []string `json:"lost,omitempty"`
}

// ServedAPI is the part of a [SubmitAPI] that serves [Conn.ReportUpload] and
// [Conn.HostRecord].
type ServedAPI interface {
	ReportUpload(ctx context.Context, publisher string, u Upload) *Error
	HostRecord(ctx context.Context, publisher string, name IndexName) (HostRecord, *Error)
}

// ReportUpload sends u on behalf of publisher, who must be allowed to publish that index.
func (c *Conn) ReportUpload(ctx context.Context, publisher string, u Upload) error {
	_, err := c.submit(ctx, publisher, requestTimeout, SubmitRequest{Upload: &u})
	return err
}

// HostRecord returns the record of an index that publisher may publish. It is the zero value
// if the coordinators know nothing about the host.
func (c *Conn) HostRecord(ctx context.Context, publisher string, name IndexName) (HostRecord, error) {
	r, err := c.submit(ctx, publisher, requestTimeout, SubmitRequest{Host: &name})
	return r.Host, err
}
