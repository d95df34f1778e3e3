package dashboard

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// watchedCheckpoints is the number of recent checkpoints that a [WitnessRecord] covers.
const watchedCheckpoints = 20

// WitnessRecord shows how reliably a witness has cosigned the newest checkpoints.
type WitnessRecord struct {
	Name        string         `json:"name"`
	Operator    string         `json:"operator"`
	Last        attest.Time    `json:"last,omitzero"` // time of its newest cosignature on these checkpoints
	Cosigned    int            `json:"cosigned"`      // how many of Checkpoints it cosigned
	Checkpoints int            `json:"checkpoints"`   // the number of checkpoints examined
	Delay       policy.Seconds `json:"delaySeconds"`  // median time by which it cosigned later than the fastest witness
}

// Late reports whether at least three checkpoints were examined, and the witness cosigned
// none of them.
func (w WitnessRecord) Late() bool {
	const enough = 3
	return w.Cosigned == 0 && w.Checkpoints >= enough
}

func (b *Board) witnessRecords(ctx context.Context, witnesses policy.Witnesses) ([]WitnessRecord, error) {
	if witnesses.IsZero() {
		return nil, nil
	}
	checkpoints, err := b.reader.Checkpoints(ctx, watchedCheckpoints)
	if err != nil {
		return nil, err
	}
	records := make([]WitnessRecord, len(witnesses.Keys))
	delays := make([][]policy.Seconds, len(witnesses.Keys))
	for i, k := range witnesses.Keys {
		records[i] = WitnessRecord{Name: k.Key.Name(), Operator: k.Operator, Checkpoints: len(checkpoints)}
	}
	for _, c := range checkpoints {
		cosignatures, err := translog.WitnessesOf(witnesses).Cosignatures(c.Note)
		if err != nil {
			return nil, err
		}
		if len(cosignatures) == 0 {
			continue
		}
		first := slices.MinFunc(cosignatures, func(a, b translog.Cosignature) int { return int(a.At - b.At) }).At
		for _, s := range cosignatures {
			i := slices.IndexFunc(witnesses.Keys, func(k policy.Witness) bool { return k.Key.Name() == s.Witness })
			if i < 0 {
				continue
			}
			records[i].Cosigned++
			records[i].Last = max(records[i].Last, s.At)
			delays[i] = append(delays[i], policy.Seconds(s.At-first))
		}
	}
	for i := range records {
		records[i].Delay, _ = percentiles(delays[i])
	}
	return records, nil
}

// Delays returns a chart of each witness's median delay behind the fastest witness.
func (l Log) Delays() Chart {
	c := Chart{Title: "Seconds behind the fastest witness", Named: true, Series: []ChartSeries{{"seconds", "near"}}}
	for _, w := range l.Records {
		c.Columns = append(c.Columns, ChartColumn{w.Name, []int{int(w.Delay)}})
	}
	return c
}
