package program

import (
	"errors"
	"fmt"
)

// Required is a setting without which a program does not start.
type Required struct {
	Setting string // as in the configuration file
	Value   string
	What    string // what it names
}

// CheckRequired reports all settings that are missing, in one error.
func CheckRequired(settings ...Required) error {
	var missing []error
	for _, s := range settings {
		if s.Value == "" {
			missing = append(missing, fmt.Errorf("setting %s is missing: it names %s", s.Setting, s.What))
		}
	}
	if missing == nil {
		return nil
	}
	return &UsageError{errors.Join(missing...)}
}
