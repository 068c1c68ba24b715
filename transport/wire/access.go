package wire

import (
	"fmt"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/transport/leasedv1"
)

// EncodeAccess converts who may do what.
func EncodeAccess(clients []access.Client) []*leasedv1.AccessClient {
	var out []*leasedv1.AccessClient
	for _, c := range clients {
		one := &leasedv1.AccessClient{Name: c.Name, Operate: c.Operate, Lease: encodeScopes(c.Lease),
			Change: encodeScopes(c.Change), Read: encodeScopes(c.Read), Credit: encodeScopes(c.Credit),
			Backup: c.Backup}
		for _, t := range c.Tokens {
			one.Tokens = append(one.Tokens, t[:])
		}
		out = append(out, one)
	}
	return out
}

// DecodeAccess converts who may do what. Whether it is valid is for package access to say.
func DecodeAccess(in []*leasedv1.AccessClient) ([]access.Client, error) {
	if err := checkLen("clients", len(in), access.MaxClients); err != nil {
		return nil, err
	}
	var clients []access.Client
	for i, c := range in {
		one := access.Client{Name: c.GetName(), Operate: c.GetOperate(), Backup: c.GetBackup(),
			Lease: decodeScopes(c.GetLease()), Change: decodeScopes(c.GetChange()),
			Read: decodeScopes(c.GetRead()), Credit: decodeScopes(c.GetCredit())}
		for _, t := range c.GetTokens() {
			if len(t) != len(access.TokenHash{}) {
				return nil, fmt.Errorf("clients[%d].tokens: a hash has %d bytes, must have %d",
					i, len(t), len(access.TokenHash{}))
			}
			one.Tokens = append(one.Tokens, access.TokenHash(t))
		}
		clients = append(clients, one)
	}
	return clients, nil
}

func encodeScopes(scopes []access.Scope) []*leasedv1.AccessScope {
	var out []*leasedv1.AccessScope
	for _, s := range scopes {
		out = append(out, &leasedv1.AccessScope{Budget: s.Budget, Labels: s.Labels})
	}
	return out
}

func decodeScopes(in []*leasedv1.AccessScope) []access.Scope {
	var scopes []access.Scope
	for _, s := range in {
		scopes = append(scopes, access.Scope{Budget: s.GetBudget(), Labels: s.GetLabels()})
	}
	return scopes
}
