package query

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// FindWithdrawal returns the description of a withdrawal in force that covers a file of s,
// or "" if there is none.
func FindWithdrawal(ctx context.Context, conn *bus.Conn, s verify.Signed) (string, error) {
	// A release with a withdrawn file has the state withdrawn, so one request is usually
	// enough. A release that a restore has lost can still have withdrawn files.
	if !s.Release.IsZero() {
		reply, err := conn.Status(ctx, bus.StatusRequest{Release: s.Release})
		if err != nil && bus.KindOf(err) != bus.KindNotFound {
			return "", err
		}
		if reply.Release != nil && reply.Release.State != bus.StateWithdrawn {
			return "", nil
		}
	}
	for _, file := range s.Files {
		withdrawals, err := withdrawalsOfFile(ctx, conn, file.SHA256)
		if err != nil {
			return "", err
		}
		for _, w := range withdrawals {
			if description := s.DescribeWithdrawal(file, w); description != "" {
				return description, nil
			}
		}
	}
	return "", nil
}

// withdrawalsOfFile returns the withdrawals in force that cover file, including those whose
// log entries a restore has lost.
func withdrawalsOfFile(ctx context.Context, conn *bus.Conn, file attest.Digest) ([]evidencelayout.Withdrawn, error) {
	logged, err := conn.Withdrawable(ctx, file)
	if err != nil {
		return nil, err
	}
	var all []evidencelayout.Withdrawn
	for _, e := range logged.Withdrawals {
		w, err := attest.ParseWithdrawal(e.Payload)
		if err != nil {
			return nil, err
		}
		all = append(all, evidencelayout.Withdrawn{Statement: e.Digest(), Role: w.Role, By: w.By, Reason: w.Reason})
	}
	lost, err := conn.LostAbout(ctx, file)
	for _, w := range lost.Withdrawals {
		all = append(all, evidencelayout.Withdrawn{Statement: w.Statement, Role: w.Role, By: w.By, Reason: "the reason was lost in a restore"})
	}
	return all, err
}

// FindWithdrawal is like the function [FindWithdrawal]. It fails if the dashboard does not know s.
func (d Dashboard) FindWithdrawal(ctx context.Context, s verify.Signed) (string, error) {
	var page struct {
		State         bus.State `json:"state"`
		WithdrawnFile string    `json:"withdrawnFile"`
	}
	if !s.Release.IsZero() {
		err := d.get(ctx, fmt.Sprintf("api/v1/releases/%v", s.Release), maxDifferences, &page)
		return page.WithdrawnFile, err
	}
	err := d.get(ctx, fmt.Sprintf("api/v1/approvals/%v", s.Approval), maxPage, &page)
	if err != nil || page.State != bus.StateWithdrawn {
		return "", err
	}
	return "an admin has withdrawn the approved content", nil
}
