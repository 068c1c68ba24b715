apiVersion: v2
name: leased
description: A distributed rate limiter, with an optional shared agent and LLM gateway
type: application
version: 0.6.0
appVersion: "0.6.0"
kubeVersion: ">=1.27.0-0"
home: https://github.com/leased-io/leased
keywords: [rate-limiting, quota, raft, llm]
