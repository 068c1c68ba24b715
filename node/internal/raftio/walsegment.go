package raftio

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// A segment of raft-wal is a header and batches of frames, in a preallocated file. Each batch ends
// with a commit frame that holds its CRC-32C. raft-wal verifies only the last batch of the log, and
// takes any invalid frame for the end of the log.
const (
	segmentHeaderLen = 32 // magic and version, base index, id, codec: 8 bytes each
	frameHeaderLen   = 8  // type (4 bytes), length or CRC (4); frames are aligned to this
	scanBufferLen    = 64 << 10
)

var little = binary.LittleEndian

// errZeroedRange marks a gap of zeros in a segment. A copy has one if appends overtook it.
var errZeroedRange = errors.New("a zeroed range lies between them")

// segmentScan describes the valid batches at the start of a segment.
type segmentScan struct {
	size       int64  // of the file
	end        int64  // offset after the last valid batch
	next       uint64 // index after the last valid entry
	indexStart uint64 // offset of the segment's index; 0: it has none
	hitEOF     bool   // the file ends where a frame should be
}

// scanSegment calls visit for each entry of the valid batches at the start of a segment.
func scanSegment(
	file *os.File, info types.SegmentInfo, visit func(index uint64, data []byte) error,
) (segmentScan, error) {
	stat, err := file.Stat()
	if err != nil {
		return segmentScan{}, err
	}
	scan := segmentScan{size: stat.Size(), next: info.BaseIndex}
	r := &frameReader{from: bufio.NewReaderSize(file, scanBufferLen), size: scan.size}
	header, err := r.read(segmentHeaderLen)
	for err == nil {
		var batch *walBatch
		if batch, err = r.readBatch(); batch == nil {
			break
		}
		if little.Uint64(header[8:]) != info.BaseIndex || little.Uint64(header[16:]) != info.ID ||
			little.Uint64(header[24:]) != info.Codec {
			return scan, errors.New("its header does not match the log's metadata")
		}
		for _, data := range batch.entries {
			if err := visit(scan.next, data); err != nil {
				return scan, err
			}
			scan.next++
		}
		scan.end, scan.indexStart = r.offset, batch.indexStart
	}
	if scan.hitEOF = errors.Is(err, io.ErrUnexpectedEOF); scan.hitEOF {
		return scan, nil
	}
	return scan, err
}

type walBatch struct {
	entries    [][]byte
	indexStart uint64
}

type frameReader struct {
	from         io.Reader
	offset, size int64
	crc          uint32 // of what was read since the last commit frame
}

func (r *frameReader) read(n int64) ([]byte, error) {
	if n > r.size-r.offset {
		return nil, io.ErrUnexpectedEOF
	}
	data := make([]byte, n)
	_, err := io.ReadFull(r.from, data)
	r.offset, r.crc = r.offset+n, crc32.Update(r.crc, castagnoli, data)
	return data, err
}

// readBatch returns the next batch, or nil if there is no valid one.
func (r *frameReader) readBatch() (*walBatch, error) {
	batch := &walBatch{}
	for {
		crc := r.crc
		header, err := r.read(frameHeaderLen)
		if err != nil {
			return nil, err
		}
		kind, value := header[0], little.Uint32(header[4:])
		if kind == segment.FrameCommit && value == crc {
			r.crc = 0
			return batch, nil
		}
		if kind != segment.FrameEntry && kind != segment.FrameIndex || value > segment.MaxEntrySize {
			return nil, nil
		}
		if kind == segment.FrameIndex {
			batch.indexStart = uint64(r.offset)
		}
		data, err := r.read((int64(value) + frameHeaderLen - 1) &^ (frameHeaderLen - 1))
		if err != nil {
			return nil, err
		}
		if kind == segment.FrameEntry {
			batch.entries = append(batch.entries, data[:value])
		}
	}
}

// scanTornWrite reads the rest of a segment after its valid batches, and returns the offset from
// which on it is zero. A torn write is one incomplete batch, because each batch is synced before
// the next one is written. So a valid batch after an invalid one proves damage, and is an error.
func scanTornWrite(file *os.File, scan segmentScan) (end int64, err error) {
	buffer, zeros := make([]byte, scanBufferLen), make([]byte, scanBufferLen)
	var crc uint32
	batchStart := int64(-1) // after the last commit frame that was seen
	end = scan.end
	zeroed := false
	for offset := scan.end; offset < scan.size; offset += scanBufferLen {
		chunk := buffer[:min(scanBufferLen, scan.size-offset)]
		if _, err := file.ReadAt(chunk, offset); err != nil {
			return 0, err
		}
		if bytes.Equal(chunk, zeros[:len(chunk)]) {
			crc, zeroed = crc32.Update(crc, castagnoli, chunk), true
			continue
		}
		end = offset + int64(len(chunk))
		for at := offset; len(chunk) >= frameHeaderLen; at += frameHeaderLen {
			word := chunk[:frameHeaderLen]
			chunk = chunk[frameHeaderLen:]
			switch {
			case little.Uint32(word) != uint32(segment.FrameCommit):
				crc = crc32.Update(crc, castagnoli, word)
				zeroed = zeroed || at >= segmentHeaderLen && little.Uint64(word) == 0
			case batchStart >= 0 && at > batchStart && little.Uint32(word[4:]) == crc:
				err = fmt.Errorf("entry %d is corrupt, and later entries follow it", scan.next)
				if zeroed {
					err = fmt.Errorf("%w: %w", err, errZeroedRange)
				}
				return 0, err
			default:
				crc, batchStart = 0, at+frameHeaderLen
			}
		}
	}
	return end, nil
}

// walTail is the segment that entries are appended to. The bytes in [end, tornEnd) are what a torn
// write has left.
type walTail struct {
	path         string // empty: there is no such file
	end, tornEnd int64
	size         int64 // that the file should have
}

// settle erases a torn write, parts of which raft-wal could later take for entries. It completes an
// interrupted preallocation, which would look like a truncation after a rollback. It also syncs the
// file, whose last batch a killed process may have left in the page cache only.
func (t walTail) settle() error {
	if t.path == "" {
		return nil
	}
	file, err := os.OpenFile(t.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(make([]byte, t.tornEnd-t.end), t.end)
	return errors.Join(err, file.Truncate(t.size), file.Sync(), file.Close())
}
