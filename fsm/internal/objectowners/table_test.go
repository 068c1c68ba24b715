package objectowners

import (
	"reflect"
	"testing"

	"github.com/leased-io/leased/budget/access"
)

func (t *Table) set(object, owner uint64) {
	t.Apply(access.ObjectIndex{Owners: []access.ObjectOwner{{Object: object, Owner: owner}}})
}

func TestBusyOwnerEvictsItsOwnOldestEntry(t *testing.T) {
	var table Table
	table.set(0, 1)
	for i := range uint64(bucketLen) {
		table.set((i+1)*bucketCount, 2)
	}
	_, frozen := table.Snapshot()
	table.set(0, 0)
	objects := []uint64{0, bucketCount, 2 * bucketCount}
	want := []access.ObjectOwner{{Owner: 1}, {Object: 2 * bucketCount, Owner: 2}}
	if got := frozen.Find(objects).Owners; !reflect.DeepEqual(got, want) || frozen.Check() != nil {
		t.Errorf("got %v and error %v, want %v", got, frozen.Check(), want)
	}
	if got := table.Find(objects).Owners; !reflect.DeepEqual(got, want[1:]) {
		t.Errorf("got %v after a removal, want %v", got, want[1:])
	}
}

func TestPagesReproduceTheTable(t *testing.T) {
	source, restored := Table{sinceUnix: 5}, Table{sinceUnix: 9}
	for i := range uint64(pageLen + bucketCount) {
		source.set(i, 1)
	}
	first, next := source.Page(0)
	second, end := source.Page(next)
	restored.Apply(first)
	restored.Apply(second)
	restored.Apply(access.ObjectIndex{SinceUnix: 7})
	if next == 0 || end != 0 || !reflect.DeepEqual(source, restored) {
		t.Errorf("got next pages %d and %d, want two pages that give an equal table", next, end)
	}
}
