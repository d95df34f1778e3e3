package main

import (
	"context"
	"strconv"
	"time"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/operate/admin"
)

type itemsDocument struct {
	Schema string     `json:"schema"`
	Items  []bus.Item `json:"items"`
}

// listResting is reprosign list --rests-on.
func (a *app) listResting(ctx context.Context, q admin.Reliance, since, output string) error {
	if entry, err := strconv.ParseInt(since, 10, 64); err == nil && entry >= 0 {
		q.SinceEntry = entry
	} else if q.Since, err = parseSince(since, time.Now()); err != nil {
		return err
	}
	items, err := a.admin().RestsOn(ctx, q)
	if err != nil {
		return err
	}
	if len(items) == 0 {
		a.hint("nothing that matches is left to withdraw")
	}
	return a.printItems(items, output)
}

func (a *app) printItems(items []bus.Item, output string) error {
	if output == "json" {
		return a.printJSON(itemsDocument{"reprosign/items/v1", items})
	}
	indexes := 0
	for _, item := range items {
		id, withdrawable := admin.WithdrawAs(item)
		switch {
		case output == "text":
			entry := "-"
			if item.LogIndex != nil {
				entry = strconv.FormatInt(*item.LogIndex, 10)
			}
			a.print("%v  entry %-6s  %-9s  %s  %v", item.At, entry, words.Plain(item.State), query.Title(item), id)
		case withdrawable:
			a.print("%v", id)
		default:
			indexes++
		}
	}
	if indexes > 0 {
		a.warn("left out: %s; an index cannot be withdrawn, so publish a newer one", words.Count(indexes, "index file"))
	}
	return nil
}
