openapi: 3.1.0
info:
  title: leased HTTP API
  version: "1"
  description: >-
    Rate limit decisions from a leased cluster. `leased agent` and `leased serve --http-api-listen`
    serve this API. A request body has at most 256 KiB, and unknown fields are errors.
  license: {name: Apache-2.0, identifier: Apache-2.0}
servers:
  - url: http://127.0.0.1:8080
security:
  - {}
  - token: []
paths:
  /v1/check:
    post:
      operationId: check
      parameters:
        - $ref: "#/components/parameters/Denials"
        - $ref: "#/components/parameters/CompleteCost"
        - $ref: "#/components/parameters/TransientSlots"
        - $ref: "#/components/parameters/CanHold"
        - $ref: "#/components/parameters/Call"
        - $ref: "#/components/parameters/Retry"
      summary: Charge a cost if it is within the limit
      description: >-
        Decides within about one round trip to the cluster. It is idempotent only with X-Leased-Call.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Check"}
      responses:
        "200": {$ref: "#/components/responses/Allowed"}
        "429": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/check-all:
    post:
      operationId: checkAll
      parameters:
        - $ref: "#/components/parameters/CompleteCost"
        - $ref: "#/components/parameters/TransientSlots"
        - $ref: "#/components/parameters/Call"
        - $ref: "#/components/parameters/Retry"
      summary: Charge several checks, all or nothing
      description: >-
        Charges every check if all are within their limits, and otherwise none. The status, headers
        and body are those of the deciding check: the denial with the longest wait, or else the limit
        with the fewest further requests of its cost. `results` has the result of each check.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/CheckAll"}
      responses:
        "200": {$ref: "#/components/responses/Allowed"}
        "429": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/batch:
    post:
      operationId: batch
      parameters:
        - $ref: "#/components/parameters/CompleteCost"
        - $ref: "#/components/parameters/TransientSlots"
      summary: Decide several checks
      description: >-
        Decides each check by itself: one that is denied does not refund the others. Checks of
        one account are decided in order. The status is 200 unless the request is malformed.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Batch"}
      responses:
        "200": {$ref: "#/components/responses/Batch"}
        default: {$ref: "#/components/responses/Error"}
  /v1/peek:
    post:
      operationId: peek
      parameters:
        - $ref: "#/components/parameters/Denials"
        - $ref: "#/components/parameters/CompleteCost"
      summary: Report what a check would decide
      description: >-
        Reads the account from the leader, and charges nothing.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Check"}
      responses:
        "200": {$ref: "#/components/responses/Allowed"}
        "429": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/wait:
    post:
      operationId: wait
      parameters:
        - $ref: "#/components/parameters/CompleteCost"
        - $ref: "#/components/parameters/TransientSlots"
        - $ref: "#/components/parameters/CanHold"
        - $ref: "#/components/parameters/OnOutage"
        - $ref: "#/components/parameters/Request"
        - $ref: "#/components/parameters/Call"
        - $ref: "#/components/parameters/Retry"
      summary: Wait until a cost is within the limit
      description: >-
        Requests wait in order of arrival across the fleet. A request leaves the queue when its
        connection closes.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Wait"}
      responses:
        "200": {$ref: "#/components/responses/Allowed"}
        "429": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/reserve:
    post:
      operationId: reserve
      parameters:
        - $ref: "#/components/parameters/Denials"
        - $ref: "#/components/parameters/CompleteCost"
        - $ref: "#/components/parameters/OnOutage"
        - $ref: "#/components/parameters/Request"
      summary: Charge an estimate
      description: >-
        Unless the reservation is local, the cluster stores it, and any agent can settle it. A retry
        with the same id and arguments returns the same reservation. A stored one is charged again
        only after `begin_within_ms`.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Reserve"}
      responses:
        "200": {$ref: "#/components/responses/Held"}
        "429": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/estimate:
    post:
      operationId: estimate
      summary: Estimate the cost of an LLM request
      description: >-
        Returns the cost to reserve, and charges nothing. The caller needs the permission `lease`.
        Instead of `key`, each label of a key template is a parameter `label.NAME`.
      parameters:
        - {name: budget, in: query, required: true, schema: {type: string}}
        - {name: key, in: query, schema: {type: string}}
        - name: api
          in: query
          required: true
          description: One of OpenAI's APIs, or Anthropic's `messages`.
          schema: {enum: [chat, responses, completions, embeddings, messages]}
        - name: output_weight
          in: query
          description: The `tokens` that one output token counts as.
          schema: {type: number, minimum: 0, maximum: 1000, default: 1}
        - name: input_tokens
          in: query
          description: Replaces the estimated input.
          schema: {type: integer, minimum: 0}
        - name: output_tokens
          in: query
          description: Replaces the estimated output.
          schema: {type: integer, minimum: 0}
      requestBody:
        required: true
        description: The body of the request to the provider, up to 1 GiB.
        content:
          application/json:
            schema: {type: object}
      responses:
        "200":
          description: The estimate.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/EstimateResult"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/settle:
    post:
      operationId: settle
      summary: Report the actual usage of a reservation
      description: >-
        Refunds unused credits, and charges an overrun. For a reservation that the cluster
        stores or whose id the caller chose, a retry with the same usage succeeds.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Settle"}
      responses:
        "200": {$ref: "#/components/responses/Allowed"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/acquire:
    post:
      operationId: acquire
      parameters:
        - $ref: "#/components/parameters/CompleteCost"
        - $ref: "#/components/parameters/OnOutage"
        - $ref: "#/components/parameters/Request"
      summary: Take a slot of a concurrency limit
      description: >-
        Renew and release the slot at the same agent. It is released after `ttl_ms` without a
        renewal, or with `hold` when the connection closes.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Acquire"}
      responses:
        "200": {$ref: "#/components/responses/Held"}
        "429": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/renew:
    post:
      operationId: renew
      summary: Restart the TTL of a slot
      description: >-
        After 404 or 410, the caller no longer holds the slot and must stop its work.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Handle"}
      responses:
        "200": {$ref: "#/components/responses/Allowed"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/release:
    post:
      operationId: release
      summary: Release a slot, or cancel a reservation
      description: >-
        A canceled reservation is refunded in full. For a local reservation whose id the caller
        chose, this also cancels a request that is waiting. If that request has not arrived yet, the
        status is 404, and the request will be rejected.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Handle"}
      responses:
        "200": {$ref: "#/components/responses/Allowed"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/reset:
    post:
      operationId: reset
      summary: Cancel the usage of an account
      description: >-
        Makes the account's whole limits available again, for example after a successful login.
        As in a peek and a status, the key may be a caller's name, such as an IP address.
        Parent budgets, concurrency limits and blocks are not changed. The caller and the agent both
        need the permission `credit` or `change`.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Reset"}
      responses:
        "200": {$ref: "#/components/responses/Allowed"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/refund:
    post:
      operationId: refund
      summary: Subtract one request from an account
      description: >-
        Subtracts a denial that the agent has counted. If there is none, it gives one credit to each
        of the budget's own limits that has usage, except concurrency limits. That
        needs the permissions of `/v1/reset`. It is not idempotent.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Refund"}
      responses:
        "200":
          description: "`refunded` is false if there was nothing to subtract."
          content:
            application/json:
              schema:
                type: object
                required: [allowed, refunded]
                properties:
                  allowed: {const: true}
                  refunded: {type: boolean}
                  denials_id: {type: string}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/reset-all:
    post:
      operationId: resetAll
      summary: Cancel the usage of all keys of limits in requests
      description: >-
        Resets up to 512 accounts of the limits with the name `budget`. `limit` selects one kind,
        period, alignment and zone. The caller and the agent both need the permission `change` for
        `NAME/*`.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ResetAll"}
      responses:
        "200":
          description: The keys were reset.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ResetAllResult"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/status:
    post:
      operationId: status
      parameters:
        - $ref: "#/components/parameters/Client"
        - $ref: "#/components/parameters/Request"
      summary: Report the limits and the queue depth of an account
      description: >-
        Reads the account from the leader, and charges nothing.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Status"}
      responses:
        "200": {$ref: "#/components/responses/Status"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/backlog:
    post:
      operationId: backlog
      summary: Report the calls that wait inside a client
      description: >-
        Each entry counts towards `fleet_waiting` for 15 seconds, or until the client replaces it.
        An entry whose account is unknown, forbidden or invalid is skipped.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Backlog"}
      responses:
        "200": {$ref: "#/components/responses/Allowed"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/declare:
    post:
      operationId: declare
      summary: Create or update a budget
      description: >-
        Creates the budget, or writes the settings that differ from its previous declaration. It is
        idempotent. To write the budget, the caller and the agent both need the permission `change`.
      parameters:
        - name: X-Leased-Declare
          in: header
          description: >-
            `start` writes the changed settings, `renew` only if no process claims the stored
            version, and `compare` never. With `update`, `limits=0,2` sets only the limits with
            these indexes. The default is `start`, or `compare` for two seconds after a request
            for the budget got 400 or 404.
          schema: {type: string, pattern: "^(start|renew|compare|limits=[0-9]+(,[0-9]+)*)$"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Declare"}
      responses:
        "200": {$ref: "#/components/responses/Declare"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
  /v1/claim:
    post:
      operationId: claim
      summary: Report the declarations that a process runs with
      description: Each claim lasts 7 seconds. A forbidden budget is skipped.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Claim"}
      responses:
        "200":
          description: The versions are claimed.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClaimResult"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Error"}
components:
  parameters:
    CompleteCost:
      name: X-Leased-Cost
      in: header
      description: Rejects a cost object that omits one of the budget's cost names.
      schema: {enum: [complete]}
    Denials:
      name: X-Leased-Denials
      in: header
      description: Counts a denial at this agent, unless it is that of a peek, and reports `denials`.
      schema: {enum: [count]}
    TransientSlots:
      name: X-Leased-Slots
      in: header
      description: Takes the slots of a concurrency limit, and releases them at once.
      schema: {enum: [transient]}
    CanHold:
      name: X-Leased-Can-Hold
      in: header
      description: >-
        Rejects a budget with a concurrency limit, so that the caller can acquire a slot instead.
      schema: {enum: [slots]}
    OnOutage:
      name: X-Leased-On-Outage
      in: header
      description: >-
        With fail, an outage of the cluster ends the wait with 503, unless the budget admits the
        request or a known denial is the reason to wait.
      schema: {enum: [wait, fail], default: wait}
    Request:
      name: X-Leased-Request
      in: header
      description: Names a waiting request, so that `/v1/status` of the same agent reports its position.
      schema: {$ref: "#/components/schemas/QueueID"}
    Call:
      name: X-Leased-Call
      in: header
      description: A random id that all attempts of one call share, so that it is charged once.
      schema: {$ref: "#/components/schemas/QueueID"}
    Retry:
      name: X-Leased-Retry
      in: header
      description: Marks every attempt with X-Leased-Call but the first.
      schema: {enum: ["true"]}
    Client:
      name: X-Leased-Client
      in: header
      description: The client whose backlog `fleet_waiting` omits.
      schema: {$ref: "#/components/schemas/QueueID"}
  securitySchemes:
    token:
      type: http
      scheme: bearer
      description: A token of the cluster's access control, if that is enabled.
  headers:
    RateLimit:
      description: The remaining credits `r` and the seconds `t` until there are more.
      schema: {type: string, examples: ['"api";r=17;t=42']}
    RateLimit-Policy:
      description: The limit `q`, the window `w` in seconds, and its unit in `qu` or `leased-metric`.
      schema: {type: string, examples: ['"api";q=600;w=60']}
    Retry-After:
      description: Seconds, rounded up. It is missing if a retry cannot succeed.
      schema: {type: integer, minimum: 1}
  responses:
    Allowed:
      description: The caller may proceed.
      headers:
        RateLimit: {$ref: "#/components/headers/RateLimit"}
        RateLimit-Policy: {$ref: "#/components/headers/RateLimit-Policy"}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Result"}
    Held:
      description: >-
        The caller may proceed. If the request has `hold` and takes slots, the response stays open.
        Its first line is the result, an empty line follows every 5 seconds, and the last line is a
        result with the code `expired`.
      headers:
        RateLimit: {$ref: "#/components/headers/RateLimit"}
        RateLimit-Policy: {$ref: "#/components/headers/RateLimit-Policy"}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/Result"}
        application/x-ndjson:
          schema: {$ref: "#/components/schemas/Result"}
    Status:
      description: The state of the account.
      content:
        application/json:
          schema: {$ref: "#/components/schemas/StatusResult"}
    Declare:
      description: The budget exists.
      content:
        application/json:
          schema: {$ref: "#/components/schemas/DeclareResult"}
    Batch:
      description: The result of each check, in order.
      content:
        application/json:
          schema: {$ref: "#/components/schemas/BatchResult"}
    Denied:
      description: A limit has too few credits. Nothing was charged.
      headers:
        RateLimit: {$ref: "#/components/headers/RateLimit"}
        RateLimit-Policy: {$ref: "#/components/headers/RateLimit-Policy"}
        Retry-After: {$ref: "#/components/headers/Retry-After"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Result"}
    Unavailable:
      description: No decision was possible. The caller chooses whether to proceed.
      headers:
        Retry-After: {$ref: "#/components/headers/Retry-After"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Result"}
    Error:
      description: The request was rejected (400, 401, 403, 404, 405, 408, 409, 410 or 413). See `code`.
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Result"}
  schemas:
    Credits: {type: integer, format: int64, minimum: 0, maximum: 9007199254740992}
    Cost:
      description: Credits of the budget's default metric, or credits by metric.
      oneOf:
        - $ref: "#/components/schemas/Credits"
        - type: object
          additionalProperties: {$ref: "#/components/schemas/Credits"}
    Account:
      type: object
      required: [budget]
      properties:
        budget:
          type: string
          maxLength: 128
          description: The budget's name. With `limit`, a name of the caller's choice.
        key:
          type: string
          minLength: 1
          maxLength: 256
          description: The account of a keyed budget.
        labels:
          type: object
          additionalProperties: {type: string}
          description: The account of a budget with a key template, instead of `key`.
        cost: {$ref: "#/components/schemas/Cost", default: 1}
        limit: {$ref: "#/components/schemas/InlineLimit"}
    InlineLimit:
      description: >-
        A limit per key that needs no budget file. Windows of one name, kind and period share one
        count per key, whatever their amounts. A token bucket has a count for each amount and burst.
        The caller needs the permission `lease` for `NAME/*`, or `read` for
        `/v1/status` and `/v1/peek`.
      type: object
      required: [amount]
      anyOf: [{required: [per]}, {required: [align]}]
      additionalProperties: false
      properties:
        amount: {$ref: "#/components/schemas/Credits"}
        per: {type: string, examples: [30s, 1m, 1d]}
        align:
          enum: [minute, hour, day, week, month]
          description: Instead of `per`, aligns a fixed window to the calendar.
        zone:
          type: string
          default: UTC
          description: The time zone of `align`. A zone other than UTC extends the name to `NAME/ZONE`.
        kind: {enum: [window, sliding, bucket, concurrency, slots], default: window}
        burst: {$ref: "#/components/schemas/Credits"}
        first_hit:
          type: boolean
          description: >-
            Starts a fixed window at the key's first request. It is valid in a single check, a batch,
            a peek, a reset, and a reservation that does not wait.
        count_denied:
          type: boolean
          description: With `first_hit`, a denied check counts too, up to one above `amount`.
    QueueID: {type: string, pattern: "^[ -~]{1,64}$", description: A random id.}
    Backlog:
      type: object
      required: [client, queues]
      additionalProperties: false
      properties:
        client: {$ref: "#/components/schemas/QueueID"}
        queues:
          type: array
          minItems: 1
          maxItems: 256
          items:
            $ref: "#/components/schemas/Account"
            description: An account, without `cost`.
            required: [waiting]
            unevaluatedProperties: false
            properties:
              waiting:
                type: integer
                minimum: 0
                maximum: 1000000000
                description: The calls that wait in the client and not at an agent. 0 deletes the entry.
    Timeout:
      type: integer
      minimum: 0
      maximum: 86400000
      description: How long to wait for credits, in milliseconds.
    Check:
      $ref: "#/components/schemas/Account"
      unevaluatedProperties: false
    CheckAll:
      type: object
      required: [checks]
      additionalProperties: false
      properties:
        checks:
          type: array
          minItems: 1
          maxItems: 16
          items: {$ref: "#/components/schemas/Check"}
    Batch:
      type: object
      required: [checks]
      additionalProperties: false
      properties:
        checks:
          type: array
          minItems: 1
          maxItems: 256
          items: {$ref: "#/components/schemas/Check"}
    Wait:
      $ref: "#/components/schemas/Account"
      required: [timeout_ms]
      unevaluatedProperties: false
      properties:
        timeout_ms: {$ref: "#/components/schemas/Timeout", minimum: 1}
    Reserve:
      $ref: "#/components/schemas/Account"
      unevaluatedProperties: false
      properties:
        id:
          type: string
          maxLength: 128
          description: >-
            The idempotency key, which is unique per client. Without access control all callers are
            one client, so choose it at random. The default is a random id.
        timeout_ms: {$ref: "#/components/schemas/Timeout"}
        ttl_ms:
          type: integer
          maximum: 86400000
          default: 900000
          description: The time after which an open reservation counts as fully used.
        local:
          type: boolean
          default: false
          description: >-
            Reserve through this agent's limiter. The request then waits in order of arrival and can
            hold slots. The reservation lasts for at most 15 minutes. Without `id`, it must be
            settled at this agent. The `id` of the response is `local:` followed by that of the request.
        hold:
          type: boolean
          default: false
          description: >-
            If the local reservation has slots, keep the response open. When the connection closes,
            the slots are freed and the reservation counts as fully used.
    Acquire:
      $ref: "#/components/schemas/Account"
      unevaluatedProperties: false
      properties:
        timeout_ms: {$ref: "#/components/schemas/Timeout"}
        ttl_ms: {type: integer, maximum: 900000, default: 30000}
        hold:
          type: boolean
          default: false
          description: Hold the slot until the connection closes, instead of `ttl_ms`.
    Status:
      $ref: "#/components/schemas/Account"
      description: An account, without `cost`.
      unevaluatedProperties: false
    Declare:
      type: object
      required: [budget]
      additionalProperties: false
      properties:
        budget:
          type: object
          required: [name]
          description: One budget of a budget file, without `keys` and `keys_file`.
          examples: [{name: api, limits: [{metric: requests, amount: 600, per: 1m}]}]
        update:
          type: boolean
          default: false
          description: Also write a budget that no declaration has created. Its usage is kept.
    Claim:
      type: object
      additionalProperties: false
      properties:
        versions:
          type: object
          description: The `version` from `/v1/declare`, by budget name.
          additionalProperties: {type: string, minLength: 16, maxLength: 16}
    ClaimResult:
      type: object
      required: [allowed]
      properties:
        allowed: {type: boolean}
        renew:
          type: array
          items: {type: string}
          description: The budgets to declare with `renew`, since nobody claims their stored version.
    Reset:
      $ref: "#/components/schemas/Account"
      description: An account, without `cost`.
      unevaluatedProperties: false
      properties:
        id:
          type: string
          maxLength: 128
          description: The idempotency key, which is unique per account. The default is a random id.
    Refund:
      $ref: "#/components/schemas/Account"
      description: An account, without `cost`.
      unevaluatedProperties: false
      properties:
        denied_only: {type: boolean, description: Subtracts only a denial and gives no credit.}
    ResetAll:
      type: object
      required: [budget]
      additionalProperties: false
      properties:
        budget: {type: string}
        limit: {$ref: "#/components/schemas/InlineLimit"}
    ResetAllResult:
      type: object
      properties:
        allowed: {const: true}
        keys: {type: integer, description: The number of keys that were reset.}
        more: {type: boolean, description: Repeat the request to reset the remaining keys.}
    Settle:
      type: object
      required: [id]
      additionalProperties: false
      properties:
        id: {type: string}
        used:
          $ref: "#/components/schemas/Cost"
          description: A metric that is left out counts as used as reserved.
    Handle:
      type: object
      required: [id]
      additionalProperties: false
      properties:
        id: {type: string}
    Result:
      description: A decision. Unless it is allowed, it is also a problem as in RFC 9457.
      type: object
      properties:
        allowed: {type: boolean, default: false}
        limit: {$ref: "#/components/schemas/Credits"}
        remaining:
          $ref: "#/components/schemas/Credits"
          description: Exact if one agent uses the account, and otherwise an estimate.
        reset_ms: {type: integer, description: The time until the whole limit is available again.}
        budget: {type: string, description: "The budget of the denying limit, or else of the tightest."}
        metric: {type: string}
        retry_after_ms: {type: integer}
        denials:
          type: integer
          minimum: 1
          description: With `X-Leased-Denials`, the account's denials at this agent since its last admission.
        denials_id: {type: string, description: Identifies the count in `denials`.}
        queue_position:
          type: integer
          minimum: 1
          description: The position in the fleet's queue on arrival, if the request waited for credits.
        key_blocked: {type: boolean, description: Whether a block may deny every other cost of the key too.}
        zero_amount: {type: boolean, description: "The block is an amount of 0 in the budget or a plan, which shadow mode lifts."}
        still_reserved: {type: boolean, description: The id of a denied reservation stays charged until it is released.}
        shadowed: {type: boolean, description: Only shadow mode has allowed the request.}
        failed_open: {type: boolean, description: The request was allowed during an outage.}
        on_outage:
          type: object
          description: >-
            How to decide on this budget while the agent is unreachable. It is absent if the budget
            fails closed.
          required: [policy]
          properties:
            policy: {enum: [open, shadow, share]}
            share: {type: integer, minimum: 1, description: The number of processes that share each limit.}
            limits:
              type: array
              description: With the policy share, what one process may admit for each key.
              items:
                type: object
                required: [metric, amount, per_ms]
                properties:
                  metric: {type: string}
                  amount: {$ref: "#/components/schemas/Credits"}
                  per_ms: {type: integer}
                  slots: {type: boolean, description: The amount bounds the slots in use at a time.}
                  shadow: {type: boolean, description: 'The limit denies nothing. Its amount is 2^53 - 1.'}
                  parent: {type: string, description: The ancestor that defines the limit.}
                  key_amount:
                    $ref: "#/components/schemas/Credits"
                    description: >-
                      The amount of the plan or override of this request's key. Divided by `share`
                      and rounded down, it replaces `amount` for that key.
                  default_cost:
                    type: object
                    description: >-
                      A plain number n above 0 draws n * per_unit + per_call credits. It is absent
                      if costs must have names.
                    required: [per_unit, per_call]
                    properties:
                      per_unit: {$ref: "#/components/schemas/Credits"}
                      per_call: {$ref: "#/components/schemas/Credits"}
        id: {type: string, description: The reservation or the slot.}
        ttl_ms: {type: integer}
        begin_within_ms:
          type: integer
          description: The time in which the reserved work must start, for the bound to cover it.
        results:
          type: array
          description: >-
            Only from `/v1/check-all`: one result for each check, whose `allowed` says whether that
            check alone would have passed.
          items: {$ref: "#/components/schemas/Result"}
        type: {type: string}
        title: {type: string}
        status: {type: integer}
        detail: {type: string}
        violated-policies: {type: array, items: {type: string}}
        code:
          enum: [denied, too_large, blocked, unavailable, overloaded, unauthenticated, forbidden,
            invalid, unknown_budget, unknown_id, settled, expired]
        subcode:
          type: string
          description: >-
            Refines the `code` of an error that is not a denial. Treat an unknown value as `other`.
          examples: [shutting_down, queue_full, cluster_slow, invalid_cost, incomplete_cost,
            slot_mismatch, other]
    EstimateResult:
      type: object
      required: [allowed, input_tokens, output_tokens, cost]
      properties:
        allowed: {const: true}
        input_tokens: {type: integer}
        output_tokens: {type: integer}
        cost:
          type: object
          description: Credits for every metric of the account, each within its limits.
          additionalProperties: {type: integer}
    BatchResult:
      type: object
      required: [allowed, results]
      properties:
        allowed: {type: boolean, description: All checks were allowed.}
        results: {type: array, items: {$ref: "#/components/schemas/Result"}}
    StatusResult:
      type: object
      required: [budget, waiting, limits]
      properties:
        budget: {type: string}
        waiting: {type: integer, description: The requests that wait for the account at this agent.}
        fleet_waiting:
          type: integer
          description: >-
            The calls that wait for the account in any process, including backlogs. It is absent if
            the cluster runs an older release or did not respond.
        queue_position:
          type: integer
          minimum: 1
          description: The position of the request in `X-Leased-Request`, or else of a new request.
        limits:
          type: array
          description: The limits of the budget, followed by those of its ancestors.
          items:
            type: object
            required: [budget, metric, kind, per_ms, limit, remaining, reset_ms]
            properties:
              budget: {type: string}
              metric: {type: string}
              kind: {enum: [window, sliding, bucket, slots]}
              per_ms: {type: integer}
              limit: {$ref: "#/components/schemas/Credits"}
              remaining: {$ref: "#/components/schemas/Credits"}
              reset_ms: {type: integer}
    DeclareResult:
      type: object
      required: [allowed, created, matches]
      properties:
        allowed: {type: boolean}
        created: {type: boolean}
        matches: {type: boolean, description: The budget now has the declared definition.}
        reason: {type: string, description: Why the budget does not match.}
        version: {type: string, description: The version to send to `/v1/claim`.}
        schema:
          type: object
          description: The requests that the stored budget and its parents accept.
          properties:
            costs: {type: array, items: {type: string}, description: The valid names in a cost.}
            slots: {type: array, items: {type: string}, description: The names that take slots.}
            labels: {type: array, items: {type: string}, description: The labels of the key.}
            weights:
              type: object
              additionalProperties: {type: object, additionalProperties: {type: integer}}
            ignored:
              type: array
              items: {type: string}
              description: The cost names that only the declared definition has.
