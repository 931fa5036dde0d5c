package uniquekeys

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/keytable"
	"github.com/clatter-go/clatter/internal/machine/internal/taskstore"
)

// FormerHolders returns the list of the tasks that have lost a key, in the chain [taskstore.AmongHolders].
func (all *Keys) FormerHolders(name string) taskstore.List {
	if all.holders == nil {
		return taskstore.List{}
	}

	r := all.holders.Seek(0, name).Record()
	return taskstore.List{First: taskstore.Ref(r.Rev), Last: taskstore.Ref(r.Created)}
}

// SetFormerHolders stores a list that has changed.
func (all *Keys) SetFormerHolders(name string, l taskstore.List) {
	switch {
	case l.First != 0:
		created(&all.holders).Seek(0, name).Set(&keytable.Record{Key: name, Rev: command.Rev(l.First), Created: command.Rev(l.Last)})
	case all.holders != nil:
		all.holders.Seek(0, name).Delete()
	}
}
