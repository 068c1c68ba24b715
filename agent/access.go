package agent

import (
	"context"
	"errors"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/errs"
)

// accessCheckTimeout bounds how long an outage delays the end of the start.
const accessCheckTimeout = time.Second

// WarnIfNoTokenWorks logs what to do if a started agent that requires tokens can accept none. That
// is no error, because access control can be enabled on an embedded node only while it runs.
func (a *Agent) WarnIfNoTokenWorks(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, accessCheckTimeout)
	defer cancel()
	switch rights, err := a.client.Admin().LookupTokens(ctx, nil); {
	case errors.Is(err, client.ErrNotAllowed):
		a.config.Logger.Warn("the cluster rejects the agent, so every caller is rejected",
			"error", err, "advice", errs.OwnCredentialsAdvice)
	case err == nil && rights == nil:
		a.config.Logger.Warn("access control is disabled, so --require-token rejects every caller",
			"advice", "create tokens for an operator, the agent and its callers with 'leased access "+
				"token NAME', run 'leased access apply', and start the agent with its token in "+
				"--token-file: see 'Secure the agent' in docs/integrations/agent.md")
	}
}
