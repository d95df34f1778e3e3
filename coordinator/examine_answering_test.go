package coordinator_test

import (
	"reflect"
	"testing"

	"github.com/reprosign/reprosign/coordinator"
)

// The program serves the examiner's wrapper, whereas most tests serve the API itself.
func TestTheExaminerHidesNoFunctionOfTheAPI(t *testing.T) {
	t.Parallel()
	c := new(coordinator.Coordinator)
	served := reflect.TypeOf(new(coordinator.Examiner).Answering(c.API()))
	for method := range reflect.TypeOf(c.API()).Methods() {
		if _, inherited := reflect.TypeFor[*coordinator.Coordinator]().MethodByName(method.Name); inherited {
			continue
		}
		if _, ok := served.MethodByName(method.Name); !ok {
			t.Errorf("the program does not serve %s; add its interface to bus.Coordinator", method.Name)
		}
	}
}
