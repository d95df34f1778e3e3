package reason

import "github.com/reprosign/reprosign/internal/bus"

// Operators maps the rebuilders of a release to their operators. The sentence that explains
// a release's state names operators, so texts that are shown beside it should use the same
// names.
type Operators map[string]string

// OperatorsOf returns the operators of the builds.
func OperatorsOf(builds []bus.BuildOf) Operators {
	o := Operators{}
	for _, b := range builds {
		o[b.Rebuilder] = b.Operator
	}
	return o
}

// Name returns the operator of a rebuilder. It adds the rebuilder's name if the operator has
// several rebuilders, and returns only that name if the operator is not known.
func (o Operators) Name(rebuilder string) string {
	operator := o[rebuilder]
	if operator == "" {
		return rebuilder
	}
	for other := range o {
		if other != rebuilder && o[other] == operator {
			return operator + " (" + rebuilder + ")"
		}
	}
	return operator
}

// Names returns the [Operators.Name] of each rebuilder.
func (o Operators) Names(rebuilders []string) []string {
	names := make([]string, len(rebuilders))
	for i, rebuilder := range rebuilders {
		names[i] = o.Name(rebuilder)
	}
	return names
}
