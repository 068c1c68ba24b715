//go:build nightly

package page

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/keyname"
)

// TestSecretStaysOutOfURLs types a recognizable credential, and then a token in secret mode.
func TestSecretStaysOutOfURLs(t *testing.T) {
	b := openBrowser(t)
	b.open(serveTo(t, func(_ Viewer, find string) ([]byte, error) {
		if strings.Contains(find, "t0ken") {
			t.Errorf("the page searches for %q", find)
		}
		return json.Marshal(customer("acme"))
	}), 1280, "light")
	search := func(typed, want string) {
		b.eval(fmt.Sprintf(`document.getElementById("find").value = %q;
			document.getElementById("find").dispatchEvent(new Event("input"))`, typed))
		b.until(fmt.Sprintf(`(new URLSearchParams(location.search).get("find") || "") === %q`, want))
	}
	search("api Authorization: bearer t0ken-1", "api "+keyname.Conceal("t0ken-1"))
	search("Basic YTpiYw==", keyname.Conceal("Basic YTpiYw=="))
	search("basic acme-corp", "basic acme-corp") // a budget and a key
	search("basic Bearer t0ken-3", "basic "+keyname.Conceal("t0ken-3"))
	search("", "")
	b.eval(`document.getElementById("secret").click()`)
	search("t0ken-2", keyname.Conceal("t0ken-2"))
}
