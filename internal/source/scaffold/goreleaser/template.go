package goreleaser

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"
	"text/template"
)

// maxText is the limit, in bytes, for a template of a goreleaser configuration, for its
// output, and for the results of replace, print and printf. The configuration is untrusted,
// so its templates must not exhaust time or memory.
const maxText = 8 << 10

var (
	errTooLong = errors.New("text too long")
	// unbounded matches the actions with which a short template can run for hours.
	unbounded = regexp.MustCompile(`\{\{[-\s]*(range|template|block|define)\b`)
	// reference matches the use of a field or variable, such as .Version or .Env.HOME.
	reference = regexp.MustCompile(`\.(Env\.)?(\w+)`)
	// wideVerb matches printf verbs that can produce huge output: those with a number of
	// three digits, a * or an argument index.
	wideVerb = regexp.MustCompile(`%[^a-z%]*(\d{3}|[*\[])`)
)

// evaluate executes the template source and reports whether the result is usable. Values
// that depend on the tag are not known yet, so they are placeholders: characters that later
// become shell variables of the generated script.
//
// The result would be wrong if the template inspected or changed a placeholder, as
// {{replace .Version "." "_"}} does. To detect that, evaluate also executes the template
// with two sets of sample values, and requires the same text as from substituting the
// samples afterwards.
func (s scope) evaluate(source string) (string, bool) {
	// spend charges the translator's work budget, and returns false once that is used up.
	if !s.t.spend(len(source)) || len(source) > maxText || unbounded.MatchString(source) {
		return "", false
	}
	if !strings.Contains(source, "{{") {
		return source, true
	}
	// .Now.Format is handled by the template function time.
	parsed, err := template.New("").Option("missingkey=error").Funcs(s.functions()).Parse(strings.ReplaceAll(source, ".Now.Format ", "time "))
	if err != nil {
		return "", false
	}
	// run executes the template. fill either keeps the placeholders or replaces them with
	// samples.
	run := func(fill func(string) string) (string, bool) {
		var b strings.Builder
		err := parsed.Execute(&b, s.data(source, fill))
		return fill(b.String()), s.t.spend(b.Len()) && err == nil && b.Len() <= maxText
	}
	text, ok := run(func(text string) string { return text })
	for i := range 2 {
		fill := func(text string) string { return s.t.sample(text, i) }
		sample, ran := run(fill)
		ok = ok && ran && sample == fill(text)
	}
	return text, ok
}

// sample replaces each placeholder in text with its variable's sample number i, 0 or 1, or
// with its name if it has no samples.
func (t *translator) sample(text string, i int) string {
	return t.substitute(text, func(v *variable, _ string) string {
		if v.samples == nil {
			return v.name
		}
		return v.samples[i]
	})
}

// data returns the values for executing the template source. fill either keeps the
// placeholders in a value or replaces them with samples. Fields and variables that s lacks
// get the placeholder for an unknown value.
func (s scope) data(source string, fill func(string) string) map[string]any {
	env := fields{}
	for name, value := range s.env {
		s.t.spend(len(value))
		env[name] = fill(value)
	}
	data := map[string]any{
		"Env": env, "IsGitClean": true,
		"IsGitDirty": false, "IsSnapshot": false, "IsNightly": false, "IsDraft": false, "IsSingleTarget": false,
	}
	for _, m := range reference.FindAllStringSubmatch(source, -1) {
		name := m[2]
		_, inEnv := env[name]
		switch value, isField := s.fields[name]; {
		// The template refers to a variable of .Env that s lacks.
		case m[1] != "" && !inEnv:
			env[name] = fill(s.t.unknown())
		case data[name] != nil: // already set
		case isField && len(value) <= maxText:
			data[name] = fill(value)
		default:
			data[name] = fill(s.t.unknown())
		}
	}
	return data
}

// functions returns the supported subset of goreleaser's template functions. It also
// overrides the built-in functions that could produce unbounded output.
func (s scope) functions() template.FuncMap {
	bounded := func(text string) (string, error) {
		if !s.t.spend(len(text)) || len(text) > maxText {
			return "", errTooLong
		}
		return text, nil
	}
	unsupported := func(...any) (string, error) { return "", errors.ErrUnsupported }
	return template.FuncMap{
		"tolower": strings.ToLower, "toupper": strings.ToUpper, "trim": strings.TrimSpace, "trimsuffix": strings.TrimSuffix,
		"contains": strings.Contains, "split": strings.Split, "dir": path.Dir, "base": path.Base, "time": s.t.formattedTime,
		"html": unsupported, "js": unsupported, "urlquery": unsupported, "println": unsupported,

		"envOrDefault": func(name, fallback string) string { return cmp.Or(s.env[name], fallback) },
		"isEnvSet":     func(name string) bool { return s.env[name] != "" },
		"title": func(text string) string {
			return wordStart.ReplaceAllStringFunc(strings.ToLower(text), strings.ToUpper)
		},
		"replace": func(text, old, by string) (string, error) { return bounded(strings.ReplaceAll(text, old, by)) },
		"print":   func(args ...any) (string, error) { return bounded(fmt.Sprint(args...)) },
		"printf": func(format string, args ...any) (string, error) {
			if wideVerb.MatchString(format) {
				return "", errTooLong
			}
			return bounded(fmt.Sprintf(format, args...))
		},
		"trimprefix": func(text, prefix string) string {
			// The tag is a placeholder, which has no v to trim.
			if text == s.fields["Tag"] && prefix == "v" {
				return s.fields["Version"]
			}
			return strings.TrimPrefix(text, prefix)
		},
	}
}

var (
	wordStart   = regexp.MustCompile(`\b[a-z]`)
	toStrftime  = strings.NewReplacer("Z07:00", "Z", "Z0700", "Z", "-0700", "%z", "MST", "%Z", "2006", "%Y", "01", "%m", "02", "%d", "15", "%H", "04", "%M", "05", "%S")
	plainFormat = regexp.MustCompile(`\A(%[zZYmdHMS]|[TZ :./_-])+\z`)
)

// formattedTime returns a placeholder for the commit's time in layout, a layout of package
// time. For an unsupported layout it returns the placeholder for an unknown value.
func (t *translator) formattedTime(layout string) string {
	format := toStrftime.Replace(layout)
	definition := `$(date -ud "@$SOURCE_DATE_EPOCH" '+` + format + `')`
	if !plainFormat.MatchString(format) {
		return t.unknown()
	}
	for _, v := range t.variables {
		if v.definition == definition {
			return t.placeholder(v.name, definition)
		}
	}
	return t.placeholder(t.freeName("time"), definition)
}

// freeName returns an unused variable name that begins with stem.
func (t *translator) freeName(stem string) string {
	n := 1
	for _, v := range t.variables {
		if strings.HasPrefix(v.name, stem) {
			n++
		}
	}
	t.spend(len(t.variables))
	if n == 1 {
		return stem
	}
	return fmt.Sprint(stem, n)
}
