package admin

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/leased-io/leased/client/internal/rpc"
)

// MaxBackupFileSize is the maximum size of a file that Backup.Write writes and ReadBackup reads, in
// bytes. It fits over a hundred million accounts.
const MaxBackupFileSize int64 = 16 << 30

const (
	// streamBuffer is how many bytes are hashed, written or read at once.
	streamBuffer = 256 << 10
	// bytesPerProgress is how many bytes are hashed between two progress reports.
	bytesPerProgress = 16 << 20
)

// checksum returns the backup's ID, and the size of what it has hashed.
func (b Backup) checksum(progress func()) (id string, size int64) {
	sum := sha256.New()
	counted := &progressWriter{w: sum, progress: progress}
	w := bufio.NewWriterSize(counted, streamBuffer)
	_, _ = w.Write(b.file().compact()) // a hash never fails
	b.writeRecords(w)
	_ = w.Flush()
	return hex.EncodeToString(sum.Sum(nil)), counted.written
}

// progressWriter calls progress once for each bytesPerProgress.
type progressWriter struct {
	w        io.Writer
	progress func()
	written  int64
}

func (p *progressWriter) Write(data []byte) (int, error) {
	before := p.written
	if p.written += int64(len(data)); p.written/bytesPerProgress > before/bytesPerProgress {
		p.progress()
	}
	return p.w.Write(data)
}

// Encode serializes the backup in the file format that ParseBackup reads.
func (b Backup) Encode() []byte {
	id, size := b.checksum(func() {})
	head := b.head(id)
	out := bytes.NewBuffer(make([]byte, 0, int64(len(head))+size))
	_ = b.write(out, head) // a buffer never fails
	return out.Bytes()
}

// Write writes what Encode returns, without holding it in memory, and returns the backup's ID. It
// writes nothing if the file could exceed MaxBackupFileSize.
func (b Backup) Write(w io.Writer) (id string, err error) {
	id, size := b.checksum(func() {})
	head := b.head(id)
	if size += int64(len(head)); size > MaxBackupFileSize {
		return "", fmt.Errorf("the backup has %d bytes, the maximum is %d", size, MaxBackupFileSize)
	}
	return id, b.write(w, head)
}

// head returns the file up to its records.
func (b Backup) head(id string) []byte {
	f := b.file()
	f.Checksum = id
	var out bytes.Buffer
	if err := json.Indent(&out, f.compact(), "", "  "); err != nil {
		panic(fmt.Sprintf("client: backup is not valid JSON: %v", err))
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n}"))
}

func (b Backup) write(to io.Writer, head []byte) error {
	w := bufio.NewWriterSize(to, streamBuffer) // Flush returns its first error
	_, _ = w.Write(head)
	b.writeRecords(w)
	_, _ = w.WriteString(backupTrailer)
	return w.Flush()
}

// ReadBackup reads a backup file and parses it like ParseBackup. It stops reading at the maximum
// size for the file's version, and holds at most MaxBackupSize bytes of the file in memory. Errors
// of r are returned as they are.
func ReadBackup(r io.Reader) (Backup, error) { return readBackupStream(r, MaxBackupSize) }

// readBackupStream parses a file with records while it reads it, if that has over buffered bytes.
func readBackupStream(r io.Reader, buffered int64) (Backup, error) {
	if fileSize(r) > MaxBackupFileSize {
		return Backup{}, fmt.Errorf("the file exceeds the maximum for a backup, %d bytes",
			MaxBackupFileSize)
	}
	start, err := readAll(io.LimitReader(r, buffered+1), min(fileSize(r), buffered+1))
	if err != nil {
		return Backup{}, err
	}
	if int64(len(start)) <= buffered || maxSizeOf(start) == MaxBackupSize {
		return ParseBackup(start)
	}
	rest := &errorRecorder{r: r}
	limited := &io.LimitedReader{R: rest, N: MaxBackupFileSize + 1 - int64(len(start))}
	start = bytes.TrimPrefix(start, []byte("\ufeff"))
	b, f, err := decodeBackup(io.MultiReader(bytes.NewReader(start),
		bufio.NewReaderSize(limited, streamBuffer)))
	switch {
	case rest.err != nil:
		return Backup{}, rest.err
	case limited.N == 0:
		err = fmt.Errorf("the file exceeds the maximum for a backup, %d bytes", MaxBackupFileSize)
	case err == nil && b.file().Version != f.Version:
		err = errForeignField
	case err == nil:
		err = b.problems()
	}
	if err != nil {
		return Backup{}, rpc.Invalidf("%w", err)
	}
	return b, nil
}

// errorRecorder remembers a read error, which the JSON decoder would report as a damaged file.
type errorRecorder struct {
	r   io.Reader
	err error
}

func (e *errorRecorder) Read(p []byte) (int, error) {
	n, err := e.r.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		e.err = err
	}
	return n, err
}

// fileSize returns the size of r if it is a regular file, and otherwise 0.
func fileSize(r io.Reader) int64 {
	if f, ok := r.(fs.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return info.Size()
		}
	}
	return 0
}

// readAll is io.ReadAll, but allocates only once if the expected size is right.
func readAll(r io.Reader, expected int64) ([]byte, error) {
	if expected == 0 {
		return io.ReadAll(r)
	}
	data := bytes.NewBuffer(make([]byte, 0, expected+bytes.MinRead))
	_, err := data.ReadFrom(r)
	return data.Bytes(), err
}
