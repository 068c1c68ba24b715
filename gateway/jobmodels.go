package gateway

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering"
	"github.com/leased-io/leased/internal/httpbody"
	"github.com/leased-io/leased/internal/jsonscan"
)

// maxJobDefinition bounds the body that creates a job of Vertex AI or Bedrock. It has no requests.
const maxJobDefinition = 1 << 20

// prepareJob applies the deployment's Rename and the key's model list to a request that creates a
// batch job or uploads its input. After an error it has closed r.Body.
func (a *attempt) prepareJob(r *http.Request, call *metering.Call) error {
	call.JobLimiters = a.jobLimiters
	err := a.deployment.renameInJob(r, call.Route)
	if key := a.caller.key; err == nil && call.Route.Class == dialect.Queued &&
		key != nil && !key.AllowsAllModels() {
		if denial := a.authorizeJob(r, call); denial != nil {
			err = deniedError{*denial}
		}
	}
	if err != nil && r.Body != nil {
		_ = r.Body.Close()
	}
	return err
}

// authorizeJob returns a denial unless the key may use the model of a job. If each request of the
// job has its own model, it leaves the check to the engine, which also reads them for their price.
func (a *attempt) authorizeJob(r *http.Request, call *metering.Call) *dialect.Denial {
	var model string
	var err error
	switch route := call.Route; {
	case route.Format == dialect.OpenAI, route.Format == dialect.Anthropic:
		call.AuthorizeJobRequest = func(request dialect.Request) *dialect.Denial {
			return cmp.Or(authorizeFallback(a.caller.key, &request),
				a.authorizeJobModels(append(request.DelegatedModels(), request.Model)...))
		}
		return nil
	case strings.HasPrefix(route.Path, "*"): // Gemini runs all requests on the model in the URL
		return a.authorizeJobModels(route.Model)
	case r.Body != nil:
		err = jsonscan.Scan(httpbody.Peek(&r.Body, maxJobDefinition),
			jobModels(route.Path, func(_ jsonscan.Value, _, name string) { model = name }))
	}
	if err != nil || model == "" {
		return &dialect.Denial{Reason: dialect.Forbidden, Message: fmt.Sprintf("virtual key %q has a "+
			"model list, and the gateway cannot read the model of this batch job", a.caller.key.Name)}
	}
	return a.authorizeJobModels(model)
}

// authorizeJobModels returns a denial unless the key could reach each model, given by the
// deployment's name for it, with an ordinary request.
func (a *attempt) authorizeJobModels(models ...string) *dialect.Denial {
	key, d := a.caller.key, a.deployment
	for _, model := range models {
		switch renamed := d.upstreamModel(model); {
		case slices.ContainsFunc(d.aliasesOf(model), key.AllowsModel):
		case !key.AllowsModel(model):
			return modelDenial(key, model)
		case renamed != model:
			return &dialect.Denial{Reason: dialect.Malformed, Message: fmt.Sprintf("the batch job has "+
				"model %q, which deployment %q calls %q: use that name, or upload the input file through "+
				"the gateway with POST /files", model, d.Name, renamed)}
		}
	}
	return nil
}
