package dashboard

import (
	"fmt"
	"time"

	"github.com/reprosign/reprosign/coordinator"
)

// The size of charts, in the units of their own.
const (
	chartWidth  = 720
	chartHeight = 110
	widestBar   = 40
)

// Chart is a bar chart with the numbers that it shows. The values of a column stand on one
// another.
type Chart struct {
	Title   string        `json:"title"`
	Named   bool          `json:"-"` // the columns are not days; each is drawn as a row, so that its name has room
	Series  []ChartSeries `json:"series"`
	Columns []ChartColumn `json:"columns"`
}

// ChartSeries is what one value of each column counts.
type ChartSeries struct {
	Name string `json:"name"`
	Tone string `json:"-"` // a class of the style sheet
}

// ChartColumn is a column of a chart. It has as many values as the chart has series.
type ChartColumn struct {
	Label  string `json:"label"`
	Values []int  `json:"values"`
}

// Bar is a rectangle of a drawn chart.
type Bar struct {
	X, Y, Width, Height int
	Tone, Title         string
}

// Top returns the largest sum of a column, at least 1.
func (c Chart) Top() int {
	top := 1
	for _, column := range c.Columns {
		top = max(top, column.Sum())
	}
	return top
}

// TopLine returns where the largest column ends. Above it is room for small values, which are
// drawn larger than they are.
func (c Chart) TopLine() int { return 2 * len(c.Series) }

// Ends returns the labels of the first and the last column of a chart that is not empty.
func (c Chart) Ends() []string {
	return []string{c.Columns[0].Label, c.Columns[len(c.Columns)-1].Label}
}

// Empty reports whether all values are 0.
func (c Chart) Empty() bool {
	for _, column := range c.Columns {
		if column.Sum() > 0 {
			return false
		}
	}
	return true
}

// Busy returns the columns that are not 0, newest first.
func (c Chart) Busy() []ChartColumn {
	var busy []ChartColumn
	for i := len(c.Columns) - 1; i >= 0; i-- {
		if c.Columns[i].Sum() > 0 {
			busy = append(busy, c.Columns[i])
		}
	}
	return busy
}

// Sum returns the values of the column together.
func (c ChartColumn) Sum() int {
	sum := 0
	for _, v := range c.Values {
		sum += v
	}
	return sum
}

// Bars returns the rectangles of the chart. A value above 0 is always seen.
func (c Chart) Bars() []Bar {
	var bars []Bar
	top := c.Top()
	for i, column := range c.Columns {
		left, right := i*chartWidth/len(c.Columns), (i+1)*chartWidth/len(c.Columns)
		y := chartHeight
		for s, value := range column.Values {
			if value <= 0 {
				continue
			}
			height := max(2, value*(chartHeight-c.TopLine())/top)
			y -= height
			bars = append(bars, Bar{
				X: left + 1, Y: y, Width: min(widestBar, max(1, right-left-2)), Height: height, Tone: c.Series[s].Tone,
				Title: fmt.Sprintf("%s: %d %s", column.Label, value, c.Series[s].Name),
			})
		}
	}
	return bars
}

// stateSeries are the states in charts over time. Some that come to the same are one value.
var stateSeries = []struct {
	name coordinator.State
	tone string
	all  []coordinator.State
}{
	{coordinator.Signed, "good", []coordinator.State{coordinator.Signed}},
	{coordinator.Logged, "dim", []coordinator.State{coordinator.Logged, coordinator.Agreed}},
	{coordinator.Conflict, "notice", []coordinator.State{coordinator.Conflict}},
	{coordinator.Expired, "calm", []coordinator.State{coordinator.Expired, coordinator.Withdrawn}},
	{coordinator.Building, "near", []coordinator.State{coordinator.Building, coordinator.Held}},
}

// chartOfDays shows what became of a suite's releases of each day up to today.
func chartOfDays(counts []coordinator.DayCount, suite string, days int, today time.Time) Chart {
	c := Chart{Title: "Releases of " + suite + " by the day on which they were opened"}
	for _, s := range stateSeries {
		c.Series = append(c.Series, ChartSeries{lookOfState(s.name).Word, s.tone})
	}
	today = today.UTC().Truncate(24 * time.Hour)
	for i := range days {
		c.Columns = append(c.Columns, ChartColumn{today.AddDate(0, 0, i+1-days).Format(time.DateOnly), make([]int, len(stateSeries))})
	}
	for _, n := range counts {
		column := days - 1 - int(today.Sub(n.Day)/(24*time.Hour))
		if column < 0 || column >= days || suite != n.Suite {
			continue
		}
		for i, s := range stateSeries {
			for _, state := range s.all {
				if state == n.State {
					c.Columns[column].Values[i] += n.N
				}
			}
		}
	}
	return c
}
