package objects

import (
	"bytes"
	"strings"
	"testing"
)

// BenchmarkScanKeys scans a conversation of 100 KB, as every buffered request does.
func BenchmarkScanKeys(b *testing.B) {
	message := `{"role":"user","content":"` +
		strings.Repeat(`if err != nil { return fmt.Errorf(\"x\") } // why`, 20) + `"},`
	body := bytes.Repeat([]byte(message), 100)
	b.SetBytes(int64(len(body)))
	b.ReportAllocs()
	for b.Loop() {
		scanKeys(body)
	}
}
