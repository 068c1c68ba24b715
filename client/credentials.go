package client

// HasCredentials reports whether the client has a token or a certificate, by which a cluster with
// access control would identify it.
func (c *Client) HasCredentials() bool { return c.cluster != nil && c.cluster.HasCredentials() }
