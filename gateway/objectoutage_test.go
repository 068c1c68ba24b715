package gateway_test

import (
	"strings"
	"testing"
	"time"
)

// A file whose owner could not be read got an encrypted ID, which gave any team access to it.
func TestAnOutageGrantsNoAccessToACitedFile(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.cfg.LegacyObjectTeams = []string{"*"}
		a := s.listedAccount(listAPIs[0])
		a.create(a.red)
		s.restart()
		s.handle("a", respond(200, `{}`))
		a.request(a.blue, "/v1/vector_stores/vs_old/search", "{}")
		s.handle("a", respond(200, `{"file_id":"file-raw0"}`))
		s.fleet.Stop()
		found := a.request(a.blue, "/v1/vector_stores/vs_old/search", "{}")
		s.fleet.Start()
		time.Sleep(2 * time.Minute) //nolint:forbidigo // in a synctest bubble
		s.expect(404, "", "/v1/files/"+strings.Split(found, `"`)[3]+"/content", "", a.blue)
	})
}
