package dashboard

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// The size of a chart, in SVG units.
const (
	chartWidth  = 720
	chartHeight = 110
)

const (
	// chartDays is how many days a chart of packages covers.
	chartDays = 60
	// fewDays is the largest number of non-empty days for which a chart is drawn as rows,
	// each with its date, instead of as columns.
	fewDays = 7
)

// Chart is a stacked bar chart with the numbers that it shows.
type Chart struct {
	Title   string        `json:"title"`
	Named   bool          `json:"-"` // the columns have names instead of dates; each is drawn as a row, so that its name has room
	Series  []ChartSeries `json:"series"`
	Columns []ChartColumn `json:"columns"`
}

// ChartSeries names one of the values that each column of a chart has.
type ChartSeries struct {
	Name string `json:"name"`
	Tone string `json:"-"` // a class of the style sheet
}

// count returns n followed by the name of the series. The names "agrees" and "differs" are
// verbs, and are conjugated.
func (s ChartSeries) count(n int) string {
	if s.Name == "agrees" || s.Name == "differs" {
		return words.Plural(n, s.Name, strings.TrimSuffix(s.Name, "s"))
	}
	return fmt.Sprintf("%d %s", n, s.Name)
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

// TopLine returns the y coordinate that stands for the value [Chart.Top]. The space above
// it is needed because small values are drawn with a minimum height of 2.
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

// Busy returns the columns whose sum is above 0, in reverse order, so that the newest day
// comes first.
func (c Chart) Busy() []ChartColumn {
	var busy []ChartColumn
	for i := len(c.Columns) - 1; i >= 0; i-- {
		if c.Columns[i].Sum() > 0 {
			busy = append(busy, c.Columns[i])
		}
	}
	return busy
}

// Few reports whether the chart has at most fewDays non-empty columns. The template then
// draws them as rows.
func (c Chart) Few() bool { return len(c.Busy()) <= fewDays }

// Trimmed returns the chart without its leading and trailing empty columns.
func (c Chart) Trimmed() Chart {
	for len(c.Columns) > 0 && c.Columns[0].Sum() == 0 {
		c.Columns = c.Columns[1:]
	}
	for len(c.Columns) > 0 && c.Columns[len(c.Columns)-1].Sum() == 0 {
		c.Columns = c.Columns[:len(c.Columns)-1]
	}
	return c
}

// Row returns the rectangles of a column that is drawn as a row, in the units of its values.
func (c Chart) Row(column ChartColumn) []Bar {
	var bars []Bar
	x := 0
	for s, value := range column.Values {
		if value > 0 {
			bars = append(bars, Bar{X: x, Width: value, Height: 1, Tone: c.Series[s].Tone, Title: c.Series[s].count(value)})
			x += value
		}
	}
	return bars
}

// Sum returns the sum of the column's values.
func (c ChartColumn) Sum() int {
	sum := 0
	for _, v := range c.Values {
		sum += v
	}
	return sum
}

// Bars returns the rectangles of the chart. Each value above 0 gets a minimum height, so
// that it is visible.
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
				X: left + 1, Y: y, Width: max(1, right-left-2), Height: height, Tone: c.Series[s].Tone,
				Title: column.Label + ": " + c.Series[s].count(value),
			})
		}
	}
	return bars
}

// chartOfDays counts the packages of a suite by day and by the result of their newest
// version, for the JSON form of the page.
func chartOfDays(counts []pkgstatus.Count, suite string, today time.Time) Chart {
	var series []ChartSeries
	for _, r := range results {
		series = append(series, ChartSeries{Name: string(r)})
	}
	return countByDay(counts, suite, today, series, func(n pkgstatus.Count) int { return slices.Index(results, coordinator.Result(n.Result)) })
}

// chartOfRatings counts the packages of a suite by day and by the rating of their published
// version, such as reproduced or failed, for the HTML page. Only the ratings that occur in
// the suite get a series.
func chartOfRatings(counts []pkgstatus.Count, suite string, today time.Time) Chart {
	var drawn []pkgstatus.Rating
	var series []ChartSeries
	for _, r := range pkgstatus.Ratings {
		if !slices.ContainsFunc(counts, func(n pkgstatus.Count) bool { return n.Suite == suite && n.Rated == string(r) }) {
			continue
		}
		drawn = append(drawn, r)
		series = append(series, ChartSeries{lookOfRating(r).Word, toneInChart(r)})
	}
	counts = slices.DeleteFunc(slices.Clone(counts), func(n pkgstatus.Count) bool { return !slices.Contains(drawn, pkgstatus.Rating(n.Rated)) })
	return countByDay(counts, suite, today, series, func(n pkgstatus.Count) int { return slices.Index(drawn, pkgstatus.Rating(n.Rated)) })
}

// toneInChart returns the color of a rating, as a class of the style sheet. Some ratings
// get another color than elsewhere, because in a chart nothing else tells them apart.
func toneInChart(r pkgstatus.Rating) string {
	switch r {
	case pkgstatus.RatedPublisherDiffers:
		return "near"
	case pkgstatus.RatedBuiltOnce:
		return "dim"
	case pkgstatus.RatedWithdrawn:
		return "faint"
	default:
		return lookOfRating(r).Tone
	}
}

// countByDay returns a chart of the counts of suite, with a column for each of the last
// chartDays days. A package belongs to the day on which the release that determines its
// result was opened. seriesOf returns the index in series to which a count is added.
func countByDay(counts []pkgstatus.Count, suite string, today time.Time, series []ChartSeries, seriesOf func(pkgstatus.Count) int) Chart {
	c := Chart{Title: "Packages of " + suite + " by the day of their last rebuild", Series: series}
	const day = 24 * time.Hour
	first := today.UTC().Truncate(day).AddDate(0, 0, 1-chartDays)
	for i := range chartDays {
		c.Columns = append(c.Columns, ChartColumn{first.AddDate(0, 0, i).Format(time.DateOnly), make([]int, len(series))})
	}
	for _, n := range counts {
		if n.Suite == suite && !n.Day.Before(first) {
			c.Columns[min(int(n.Day.Sub(first)/day), chartDays-1)].Values[seriesOf(n)] += n.N
		}
	}
	return c
}
