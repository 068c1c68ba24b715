// Package dialect implements the parts of LLM providers' HTTP APIs that a rate limiter needs: which
// requests are charged and for which model, how much a request will use, how much a response has
// used, what an error response means, and how to reject a request in a format that the caller's SDK
// understands. It performs no I/O and reads no clock. The transport in client/llm and the gateway
// both use it.
//
// A request is processed like this:
//
//	p, err := dialect.Named("openai")            // a copy, which can be modified
//	call := p.Call(r)                            // uses only method, URL and headers
//	switch call.Class { ... }                    // only Metered requests reserve tokens
//	req, err := call.ReadRequest(body)           // reads to EOF without buffering
//	family := p.Family(req.Model)                // the models that share rate limits
//	estimate := estimator.Estimate(family, req)
//	cost := p.Cost(family, estimate.Usage, ...)  // reserve this, in the budget's metrics
//	body = req.AskUsage.Apply(body)              // and Grows() for the Content-Length
//	...                                          // send it
//	answer := call.NewAnswer(resp.StatusCode, resp.Header)
//	answer.Write(bytes)                          // a copy of the response; End() at EOF
//	result := answer.Result()                    // at any time, even after an abort
//	cost = p.Cost(family, p.Settle(estimate, result), ...)
//	estimator.Learn(family, req, result)
//
// If AskUsage was applied, a Hider removes the usage from the stream again. ReadRefusal interprets
// a response with status 400 or above, and Format.Refuse builds the limiter's own error response.
//
// The package never buffers a body. Its parsers accept chunks of any size, keep a bounded part of
// each value, and continue after malformed input: what they cannot parse is not counted, and
// Request.Validate and Result report that.
package dialect
