// Common programs of the package openai.
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'

import OpenAI, { toFile } from 'openai'
import { zodFunction, zodResponseFormat, zodTextFormat } from 'openai/helpers/zod'

import { jsonLines, png } from './fake/account.mjs'
import { finishBatch } from './fake/openai.mjs'
import { finishResponse } from './fake/responses.mjs'
import { City, collect, inParallel, pdf, recording, user, weather } from './inputs.mjs'

export const connect = (url, apiKey) => new OpenAI({ baseURL: `${url}/v1`, apiKey })

const model = 'gpt-5'
const messages = [user('Hi')]
const textOf = (completion) => completion.choices[0].message.content
const citationOf = (response) => response.output.at(-1).content[0].annotations[0]

async function upload(client, name, text, purpose = 'user_data') {
  return client.files.create({ file: await toFile(Buffer.from(text), name), purpose })
}

/** Signs an event as OpenAI does, and verifies it as a webhook's handler does. */
function receiveWebhook(client, event) {
  const [secret, payload, time] = ['secret', JSON.stringify(event), Math.floor(Date.now() / 1000)]
  const signature = createHmac('sha256', secret).update(`wh_1.${time}.${payload}`).digest('base64')
  return client.webhooks.unwrap(payload, {
    'webhook-id': 'wh_1', 'webhook-timestamp': `${time}`, 'webhook-signature': `v1,${signature}`
  }, secret)
}

export const programs = {
  async 'chat and its stream'(client) {
    assert.equal(textOf(await client.chat.completions.create({ model, messages })), 'Hi')
    const stream = client.chat.completions.stream({ model, messages })
    assert.equal(await stream.finalContent(), 'Hi')
  },

  async 'dated and fine-tuned models, and a service tier'(client) {
    for (const options of [
      { model: 'gpt-4o-2024-05-13' }, // listed with its own price
      { model: 'gpt-5-2025-08-07' }, // listed only as gpt-5
      { model: 'ft:gpt-4.1-2025-04-14:example::Ab12Cd34' },
      { model, service_tier: 'flex' }
    ]) {
      assert.equal(textOf(await client.chat.completions.create({ ...options, messages })), 'Hi')
    }
  },

  async 'tool runner'(client) {
    const tools = [zodFunction({ name: 'weather', parameters: City, function: weather })]
    for (const stream of [false, true]) {
      const runner = client.chat.completions.runTools({ model, messages, tools, stream })
      assert.equal(await runner.finalContent(), 'Hi | Rain in Paris')
    }
  },

  async 'structured output'(client) {
    const completion = await client.chat.completions.parse(
      { model, messages, response_format: zodResponseFormat(City, 'city') })
    assert.deepEqual(completion.choices[0].message.parsed, { city: 'Paris' })
    const response = await client.responses.parse(
      { model, input: 'Hi', text: { format: zodTextFormat(City, 'city') } })
    assert.deepEqual(response.output_parsed, { city: 'Paris' })
  },

  async 'parallel calls'(client) {
    await inParallel(8, async (input) =>
      (await client.responses.create({ model, input })).output_text)
  },

  async 'responses with a stream and a previous response'(client) {
    const first = await client.responses.stream({ model, input: 'One' }).finalResponse()
    const second = await client.responses.create(
      { model, input: 'Two', previous_response_id: first.id })
    assert.equal(second.output_text, 'One | Two')
    assert.equal(second.previous_response_id, first.id)
    assert.deepEqual(await client.responses.retrieve(second.id), second)
  },

  async 'responses with a tool loop'(client) {
    const tools = [{ type: 'function', name: 'weather', parameters: { type: 'object' } }]
    const { output } = await client.responses.create({ model, input: messages, tools })
    const { call_id, arguments: json } = output.at(-1)
    const result = { type: 'function_call_output', call_id, output: weather(JSON.parse(json)) }
    const input = [...messages, ...output, result]
    const response = await client.responses.create({ model, input, tools })
    assert.equal(response.output_text, 'Hi | Rain in Paris')
  },

  async conversation(client) {
    const { id } = await client.conversations.create()
    await client.responses.create({ model, input: 'One', conversation: id })
    const response = await client.responses.create({ model, input: 'Two', conversation: id })
    assert.equal(response.output_text, 'One | Two')
    assert.equal((await collect(client.conversations.items.list(id))).length, 2)
  },

  async 'embeddings and moderation'(client) {
    const { data } = await client.embeddings.create(
      { model: 'text-embedding-3-small', input: ['One', 'Two'] })
    assert.deepEqual(data.map(({ embedding }) => embedding), [[0.5, 0.25], [0.5, 0.25]])
    for (const options of [{}, { model: 'omni-moderation-latest' }]) {
      const { results } = await client.moderations.create({ ...options, input: 'Hi' })
      assert.equal(results[0].flagged, false)
    }
  },

  async files(client) {
    const { id } = await upload(client, 'report.pdf', 'A report')
    assert.deepEqual((await collect(client.files.list())).map((file) => file.id), [id])
    assert.equal(await (await client.files.content(id)).text(), 'A report')
    const completion = await client.chat.completions.create(
      { model, messages: [user([{ type: 'file', file: { file_id: id } }])] })
    assert.equal(textOf(completion), 'A report')
    assert.deepEqual(await client.files.delete(id), { id, object: 'file', deleted: true })
  },

  async 'documents and images as input'(client) {
    const { id } = await upload(client, 'report.pdf', 'A report')
    const response = await client.responses.create({ model, input: [user([
      { type: 'input_file', file_id: id },
      { type: 'input_file', file_url: 'https://files.example/a.pdf' },
      { type: 'input_file', filename: 'a.pdf', file_data: `data:application/pdf;base64,${pdf}` },
      { type: 'input_image', image_url: `data:image/png;base64,${png}` }
    ])] })
    assert.equal(response.output_text, 'A report | input_file | input_file | input_image')
  },

  async 'vector store with citations'(client) {
    const store = await client.vectorStores.create({ name: 'manuals' })
    const file = await client.vectorStores.files.uploadAndPoll(
      store.id, await toFile(Buffer.from('No refunds'), 'terms.txt'))
    const [hit] = await collect(client.vectorStores.search(store.id, { query: 'refunds' }))
    const response = await client.responses.create(
      { model, input: 'Hi', tools: [{ type: 'file_search', vector_store_ids: [store.id] }] })
    assert.deepEqual([hit.file_id, citationOf(response).file_id], [file.id, file.id])
    assert.equal((await client.files.retrieve(file.id)).filename, 'terms.txt')
  },

  async 'web search'(client) {
    const response = await client.responses.create(
      { model, input: 'Hi', tools: [{ type: 'web_search' }] })
    assert.equal(citationOf(response).url, 'https://tides.example/')
  },

  async 'code interpreter'(client) {
    const run = async (container) => citationOf(await client.responses.create(
      { model, input: 'Hi', tools: [{ type: 'code_interpreter', container }] }))
    const table = await upload(client, 'table.csv', '1,2')
    const { container_id } = await run({ type: 'auto', file_ids: [table.id] })
    const chart = await run(container_id)
    assert.equal(chart.container_id, container_id)
    const download = await client.containers.files.content.retrieve(chart.file_id, { container_id })
    assert.equal(await download.text(), 'a chart')
  },

  async 'batch job with a webhook'(client) {
    const endpoint = '/v1/chat/completions'
    const questions = Array.from({ length: 500 }, (_, i) => `Question ${i}`)
    const submit = async (cap) => {
      const requests = questions.map((text) => ({ custom_id: text, method: 'POST', url: endpoint,
        body: { model, messages: [user(text)], max_completion_tokens: cap } }))
      const input = await upload(client, 'batch.jsonl', jsonLines(requests), 'batch')
      const job = await client.batches.create(
        { input_file_id: input.id, endpoint, completion_window: '24h' })
      return { id: job.id, input }
    }
    // Without caps, these requests can cost many times the budget.
    await assert.rejects(submit(undefined), { status: 400, message: /set lower output caps/ })
    const { id, input } = await submit(1000)
    const event = await receiveWebhook(client, finishBatch())
    const batch = await client.batches.retrieve(event.data.id)
    assert.deepEqual([batch.id, batch.input_file_id], [id, input.id])
    const output = await client.files.content(batch.output_file_id)
    const lines = (await output.text()).trim().split('\n')
    assert.deepEqual(lines.map((line) => textOf(JSON.parse(line).response.body)), questions)
  },

  async 'background response with a webhook'(client) {
    const { id } = await client.responses.create({ model, input: 'Hi', background: true })
    assert.equal((await client.responses.retrieve(id)).status, 'queued')
    const event = await receiveWebhook(client, finishResponse())
    const response = await client.responses.retrieve(event.data.id)
    assert.deepEqual([response.id, response.output_text], [id, 'Hi'])
  },

  async audio(client) {
    const speech = await client.audio.speech.create({ model: 'tts-1', voice: 'alloy', input: 'Hi' })
    assert.equal(await speech.text(), 'spoken: Hi')
    const transcript = await client.audio.transcriptions.create(
      { model: 'whisper-1', file: await toFile(recording, 'call.mp3') })
    assert.equal(transcript.text, 'Good morning.')
    const completion = await client.chat.completions.create({
      model: 'gpt-audio', messages, modalities: ['text', 'audio'],
      audio: { voice: 'alloy', format: 'wav' }
    })
    assert.equal(completion.choices[0].message.audio.transcript, 'Hi')
  },

  async images(client) {
    const request = { model: 'gpt-image-1', prompt: 'A lighthouse' }
    const { data: [{ b64_json }] } = await client.images.generate(request)
    const image = await toFile(Buffer.from(b64_json, 'base64'), 'a.png', { type: 'image/png' })
    assert.equal((await client.images.edit({ ...request, image })).data[0].b64_json, png)
  },

  async video(client) {
    const { id } = await client.videos.create({ prompt: 'A lighthouse' })
    const video = await client.videos.retrieve(id)
    assert.deepEqual([video.id, video.status], [id, 'completed'])
    assert.equal(await (await client.videos.downloadContent(id)).text(), 'a film')
  }
}
