package usage

import (
	"maps"
	"slices"
	"strings"

	"github.com/leased-io/leased/fsm/internal/cow"
)

// dictionary stores each key of a history's finished days once, and counts the rows that refer to
// it. A key's ID stays the same until its last reference is released. IDs differ between replicas,
// so no result, estimate or snapshot may depend on them.
type dictionary struct {
	texts keyTexts
	// byHash has the ID of one key for each hash, and overflow those of the others. Clients can choose
	// keys with equal hashes, but cannot predict the hash of a Go map.
	byHash   map[cow.Hash]int32
	overflow map[string]int32
	keys     int // the number of keys
	peakKeys int // the most keys since the maps were allocated
	// textBytes is the total length of the keys.
	textBytes int
	firstFree int32 // no lower ID is free
	// edit is the group that retain and release are changing, or nil. Their callers must call flush.
	edit *groupEdit
}

// groupEdit collects the changes of a group, so that consecutive IDs share one copy of its text.
type groupEdit struct {
	index int32
	keys  [groupLen]string
}

// keyTexts is indexed by ID / groupLen, and is nil where no ID is in use.
type keyTexts []*keyGroup

// keyGroup holds the keys of groupLen consecutive IDs. Only refs changes in place, and snapshots do
// not read it, so a copy of a keyTexts is frozen.
type keyGroup struct {
	text string           // the concatenated keys
	ends [groupLen]uint32 // the end of each key in text
	refs [groupLen]uint32 // 0 for a free ID
}

const groupLen = 16

// get returns the key of an ID that is in use.
func (t keyTexts) get(id int32) string {
	g, i := t[uint32(id)/groupLen], uint32(id)%groupLen
	return g.text[g.start(i):g.ends[i]]
}

func (g *keyGroup) start(i uint32) uint32 {
	if i == 0 {
		return 0
	}
	return g.ends[i-1]
}

// size returns the estimated memory of the dictionary, which may be nil.
func (k *dictionary) size() int {
	if k == nil {
		return 0
	}
	return dictionaryBytes + k.keys*entryBytes + k.textBytes
}

// find returns the ID of a key.
func (k *dictionary) find(key string) (id int32, ok bool) {
	if id, ok = k.byHash[cow.HashOf(key)]; !ok || k.text(id) != key {
		id, ok = k.overflow[key]
	}
	return id, ok
}

// refs returns the reference count of an ID that is in use.
func (k *dictionary) refs(id int32) *uint32 { return &k.texts[id/groupLen].refs[id%groupLen] }

// retain adds a reference to a key, and returns its ID. A new key gets the lowest free ID.
func (k *dictionary) retain(key string) int32 {
	id, ok := k.find(key)
	if !ok {
		id = k.allocate()
		k.setText(id, key)
		k.index(key, id)
		k.keys, k.textBytes = k.keys+1, k.textBytes+len(key)
		k.peakKeys = max(k.peakKeys, k.keys)
	}
	*k.refs(id)++
	return id
}

// release removes a reference, and the key with its last one.
func (k *dictionary) release(id int32) {
	refs := k.refs(id)
	if *refs--; *refs > 0 {
		return
	}
	key := k.text(id)
	if _, ok := k.overflow[key]; ok {
		delete(k.overflow, key)
	} else {
		delete(k.byHash, cow.HashOf(key))
	}
	k.keys, k.textBytes, k.firstFree = k.keys-1, k.textBytes-len(key), min(k.firstFree, id)
	if k.setText(id, ""); k.keys < k.peakKeys/4 {
		k.flush()
		k.shrink()
	}
}

// allocate returns the lowest free ID, whose group may be nil.
func (k *dictionary) allocate() int32 {
	for ; int(k.firstFree/groupLen) < len(k.texts); k.firstFree++ {
		if k.texts[k.firstFree/groupLen] == nil || *k.refs(k.firstFree) == 0 {
			return k.firstFree
		}
	}
	k.texts = append(k.texts, nil)
	return k.firstFree
}

// text returns the key of an ID that is in use, also before flush.
func (k *dictionary) text(id int32) string {
	if k.edit != nil && k.edit.index == id/groupLen {
		return k.edit.keys[id%groupLen]
	}
	return k.texts.get(id)
}

// setText changes the key of an ID, in a copy of its group.
func (k *dictionary) setText(id int32, key string) {
	if index := id / groupLen; k.edit == nil || k.edit.index != index {
		k.flush()
		g := &keyGroup{}
		if k.texts[index] != nil {
			*g = *k.texts[index]
		}
		k.texts[index], k.edit = g, &groupEdit{index: index}
		for i := range int32(groupLen) {
			k.edit.keys[i] = k.texts.get(index*groupLen + i)
		}
	}
	k.edit.keys[id%groupLen] = key
}

// flush stores the pending changes in texts.
func (k *dictionary) flush() {
	if k.edit == nil {
		return
	}
	g, end := k.texts[k.edit.index], uint32(0)
	for i, key := range k.edit.keys {
		end += uint32(len(key))
		g.ends[i] = end
	}
	if g.text = strings.Join(k.edit.keys[:], ""); g.refs == [groupLen]uint32{} {
		k.texts[k.edit.index] = nil
	}
	k.edit = nil
}

func (k *dictionary) index(key string, id int32) {
	if k.byHash == nil {
		k.byHash = map[cow.Hash]int32{}
	}
	hash := cow.HashOf(key)
	if _, taken := k.byHash[hash]; !taken {
		k.byHash[hash] = id
		return
	}
	if k.overflow == nil {
		k.overflow = map[string]int32{}
	}
	k.overflow[strings.Clone(key)] = id
}

// shrink reallocates the maps, because a Go map never releases memory.
func (k *dictionary) shrink() {
	byHash := make(map[cow.Hash]int32, len(k.byHash))
	maps.Copy(byHash, k.byHash)
	k.byHash, k.overflow, k.peakKeys = byHash, maps.Collect(maps.All(k.overflow)), k.keys
	n := len(k.texts)
	for n > 0 && k.texts[n-1] == nil {
		n--
	}
	k.texts = slices.Clone(k.texts[:n])
}
