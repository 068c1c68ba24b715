// Compares the request fields of the pinned SDKs with the reviewed lists in fields/, and probes a
// gateway for each class. TestRequestFields in world_test.go runs this.
//
// When an SDK upgrade adds a field, read its documentation. If the gateway must act on it,
// implement that and add it to fields/classes.mjs. Otherwise add it to fields/other-fields.txt.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

import * as classes from './fields/classes.mjs'
import { fieldsOf } from './fields/extract.mjs'
import { createKey, startGateway } from './gateway.mjs'
import { content, serve } from './programs/fake/account.mjs'

const tokenPrices = { input: 1, output: 1, cache_write: 2, cache_write_1h: 4 }
const toolPrices = (price) => Object.fromEntries(['web_search', 'file_search', 'code_execution',
  'image_generation', 'google_maps', 'retrieval', 'enterprise_web_search', 'exa_ai_search',
  'parallel_ai_search'].map((tool) => [tool, price]))
const prices = JSON.stringify({ prices: [
  { model: 'tokens-only', ...tokenPrices },
  { model: 'free-tools', input: 1, output: 0, audio_input: 1, tools: toolPrices(0) },
  { model: 'paid-tools', ...tokenPrices, tools: toolPrices(1) },
  {
    model: 'media', image: { default: 1, hd: 2, '512x512': 0.5, '2k': 2 },
    video_second: { default: 1, '1080p': 2 }
  }
] })
// A sample of the class `input` reserves at least this much: the price of 8,000 input tokens.
const unknownInputDollars = 0.008
const providerID = 'resp_0123456789abcdef0123456789abcdef'

/** Returns the names in a provider's section of other-fields.txt. */
function otherFields(provider) {
  const text = readFileSync('fields/other-fields.txt', 'utf8').replace(/#.*/g, '')
  return text.split(`[${provider}]`)[1].split('[')[0].trim().split(/\s+/)
}

/** Returns a body that has the value at a path. */
function bodyWith(path, value) {
  return path.reduceRight((inner, name) => name === '*' ? [inner] : { [name]: inner }, value)
}

/** Starts a gateway, and returns a function that sends it a sample from an unused account. */
async function startProbe(t, keys) {
  let received
  let accounts = 0
  // The stream does not end, so the response headers show the reservation and not the charge.
  const event = `data: {"type":"response.output_text.delta","response_id":"${providerID}"}\n\n`
  const upstream = await serve({
    'POST .+(?:videos|predictLongRunning)': () => ({ id: 'video_1', name: 'operations/1' }),
    'POST /.+': (request) => {
      received = JSON.stringify(request)
      return content(new ReadableStream({ start: (stream) => stream.enqueue(Buffer.from(event)) }),
        'text/event-stream')
    }
  })
  const url = await startGateway(t, {
    dollars: 1000, key: '{account}', labels: { account: 'header:X-Account' }, prices,
    legacy_object_teams: ['owner'], // the samples have invented IDs
    deployments: [{ provider: 'compatible', apis: Object.keys(classes), upstream }]
  })
  return async (path, model, { $path = path, $headers, ...body }, team = 'owner') => {
    received = ''
    const response = await fetch(url + $path.replace('MODEL', model), {
      method: 'POST', body: JSON.stringify({ model, ...body }),
      signal: AbortSignal.timeout(30_000),
      headers: {
        'content-type': 'application/json', authorization: `Bearer ${keys[team]}`,
        'x-account': `${accounts++}`, ...$headers
      }
    })
    const reader = response.body.getReader()
    const text = Buffer.from((await reader.read()).value).toString()
    await reader.cancel()
    const reserved = 1000 - Number(response.headers.get('x-leased-remaining-dollars') ?? NaN)
    return { status: response.status, text, received, reserved }
  }
}

function probesFor(send, fields, key, encryptedID) {
  const reserved = async (model, sample) => {
    const response = await send(model, sample)
    assert.equal(response.status, 200, response.text)
    return response.reserved
  }
  return {
    async object(name) {
      // Only Vertex AI accepts files in a function's response, and it names them by bucket.
      for (const [, ...path] of fields.get(name).filter((p) => !p.includes('functionResponse'))) {
        const sample = bodyWith(path, `files/${encryptedID}`)
        const body = sample.body ?? sample // of an interaction
        assert.match((await send('paid-tools', body)).received, RegExp(providerID), path.join('/'))
        assert.doesNotMatch((await send('paid-tools', body, 'other')).received, RegExp(providerID))
      }
    },
    async removed(name) {
      const value = name.endsWith('api-key') ? key : 'another-account'
      const $headers = { [name.replace('header:', '')]: value }
      const { status, received } = await send('tokens-only', { $headers })
      assert.equal(status, 200)
      assert.ok(!received.includes(value), 'the provider has received the header')
    },
    async input(_, sample) {
      const dollars = await reserved('free-tools', sample)
      assert.ok(dollars >= unknownInputDollars, `the sample reserves only $${dollars.toFixed(6)}`)
    },
    async priced(_, sample) {
      if (/has no price/.test((await send('tokens-only', sample)).text)) return
      assert.ok(await reserved('paid-tools', sample) >= 1, 'the sample reserves no price of a tool')
    },
    async quantity(_, [low, high]) {
      const [less, more] = [await reserved('paid-tools', low), await reserved('paid-tools', high)]
      assert.ok(less < more, `the samples reserve $${less} and $${more}`)
    },
    async 'free tool'(name) {
      const tools = [{ type: name.replace('tool:', '') }]
      const isInteraction = fields.get(name)[0][0] === 'CreateInteractionRequest'
      await reserved('tokens-only',
        { tools, ...isInteraction && { $path: '/v1beta/interactions' } })
    }
  }
}

test('request fields', async (t) => {
  const extracted = Object.keys(classes).map((provider) => [provider, fieldsOf(provider)])
  const keys = { owner: await createKey('owner'), other: await createKey('other') }
  const probe = await startProbe(t, keys)
  const [encryptedID] = (await probe('/v1/responses', 'tokens-only', {})).text.match(/resp_[\w-]+/)
  assert.notEqual(encryptedID, providerID)
  for (const [provider, fields] of extracted) {
    const { path, ...byClass } = classes[provider]
    const others = otherFields(provider)
    const entries = Object.entries({
      ...byClass, 'free tool': others.filter((name) => name.startsWith('tool:'))
    }).flatMap(([kind, members]) => Array.isArray(members)
      ? members.map((name) => [kind, name])
      : Object.entries(members).map(([name, sample]) => [kind, name, sample]))

    await t.test(`${provider}: every field is classified`, () => {
      const reviewed = new Set([...others, ...entries.map(([, name]) => name)])
      const unclassified = [...fields].filter(([name]) => !reviewed.has(name))
        .map(([name, paths]) => `${name} (${paths[0].join('/')})`)
      const obsolete = [...reviewed].filter((name) => !fields.has(name))
      assert.deepEqual({ unclassified, obsolete }, { unclassified: [], obsolete: [] })
    })
    const probes = probesFor((...args) => probe(path, ...args), fields, keys.owner, encryptedID)
    for (const [kind, name, sample] of entries) {
      await t.test(`${provider}: ${kind} ${name}`, () => probes[kind](name, sample))
    }
  }
})
