package tasktable

import (
	"reflect"
	"strings"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// A new field must be coded in packing.go, or keep its task from being packable. Then add it here.
func TestPackingKnowsEveryFieldOfATask(t *testing.T) {
	for record, known := range map[reflect.Type]string{
		reflect.TypeFor[task](): "Node id queue lane owner claim payload submitted more attempt lost priority rank place crashes pinned detached",
		reflect.TypeFor[extras](): "unique deadline at checkpoint value err node memo ties log carried started ended end keys " +
			"flags deadlineState corrected counted",
		reflect.TypeFor[ties](): "line after next own account untilStart members memberOf gate releasedBy",
	} {
		var names []string
		for field := range record.Fields() {
			names = append(names, field.Name)
		}
		require.ElementsMatch(t, strings.Fields(known), names)
	}
	require.Zero(t, unsafe.Offsetof(task{}.Node), "see taskOf")
}

func TestAChangeOfACopyFailsTheCheck(t *testing.T) {
	r := newRig(t)
	r.tasks.SetDelay(0)
	r.do(r.open(), command.OpSubmit, &command.Submit{Queue: "q", Tasks: make([]command.TaskSpec, 1)})

	first := r.queues["q"].all.First
	require.NoError(t, r.Check(command.TaskID(r.shared.IDs), 0))
	r.peek(first).extra()
	require.ErrorContains(t, r.Check(command.TaskID(r.shared.IDs), 0), "a copy of the packed task")
}

func TestTheRecordsStayInTheirSizeClasses(t *testing.T) {
	const header = 8 // that the allocator adds to a large object with pointers
	require.LessOrEqual(t, int(unsafe.Sizeof(task{})), 128)
	require.LessOrEqual(t, int(unsafe.Sizeof(queue{})), queueMemory-header)
}
