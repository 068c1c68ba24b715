package raftio

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// A stored checksum is checksumTag and a CRC-32C. An entry has it in raft.Log.Extensions, which
// earlier releases store and replicate but never read. A term has it after its 8 bytes, which are
// all that earlier releases read.
const (
	checksumTag = "crc"
	checksumLen = len(checksumTag) + crc32.Size
	termLen     = 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// appendChecksum appends the stored checksum of two byte strings to dst.
func appendChecksum(dst, head, body []byte) []byte {
	sum := crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, body)
	return binary.BigEndian.AppendUint32(append(dst, checksumTag...), sum)
}

// entryChecksum returns the checksum of an entry's index, term, type and data.
func entryChecksum(entry *raft.Log) []byte {
	const headLen = 8 + 8 + 1
	head := make([]byte, 0, headLen+checksumLen)
	head = binary.BigEndian.AppendUint64(head, entry.Index)
	head = binary.BigEndian.AppendUint64(head, entry.Term)
	head = append(head, byte(entry.Type))
	return appendChecksum(head[headLen:], head, entry.Data)
}

// verifyEntry checks an entry that was read at an index. Unless required is set, the entry may lack
// a checksum, as those that earlier releases stored do.
func verifyEntry(entry *raft.Log, index uint64, required bool) error {
	switch {
	case len(entry.Extensions) > 0 && !bytes.Equal(entry.Extensions, entryChecksum(entry)):
		return fmt.Errorf("entry %d does not match its checksum", index)
	case len(entry.Extensions) == 0 && required:
		return fmt.Errorf("entry %d has lost its checksum", index)
	case entry.Index != index:
		return fmt.Errorf("entry %d has the index %d", index, entry.Index)
	case entry.Type > raft.LogConfiguration:
		return fmt.Errorf("entry %d has the unknown type %d", index, entry.Type)
	}
	return nil
}

// verifyReceived checks the entries that a leader has sent. A leader of this release has verified
// them and sends no checksums. One that was rolled back sends those that it has stored, unverified.
func verifyReceived(request *raft.AppendEntriesRequest) error {
	if request == nil {
		return nil
	}
	for _, entry := range request.Entries {
		if len(entry.Extensions) == 0 {
			continue
		}
		if err := verifyEntry(entry, entry.Index, true); err != nil {
			return fmt.Errorf("node: the log of leader %s is damaged: %w", request.ID, err)
		}
	}
	return nil
}

// encodeTerm returns the stored form of the term under a key.
func encodeTerm(key []byte, term uint64) []byte {
	value := binary.BigEndian.AppendUint64(nil, term)
	return appendChecksum(value, key, value)
}

// decodeTerm reads what encodeTerm or an earlier release has stored.
func decodeTerm(key, value []byte) (uint64, error) {
	if len(value) >= termLen {
		term := binary.BigEndian.Uint64(value)
		if len(value) == termLen || bytes.Equal(value, encodeTerm(key, term)) {
			return term, nil
		}
	}
	return 0, fmt.Errorf("the value of %s does not match its checksum", key)
}
