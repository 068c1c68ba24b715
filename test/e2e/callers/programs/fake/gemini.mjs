// A fake of the Gemini API.
import {
  asList, charge, eventStream, find, outputTokens, pieces, png, remove, reply, store, stored,
  tokens, toolArguments
} from './account.mjs'

// Google names an object COLLECTION/ID, and its URI ends with that name.
const named = (name) => find(name.split('/').at(-1))
const resource = (collection, { id, ...fields }) => ({ name: `${collection}/${id}`, ...fields })

function textsOf(contents) {
  const turns = contents.filter(({ role }) => role !== 'model')
  return turns.flatMap(({ parts }) => parts).map((part) => {
    if (part.fileData) return part.fileData.fileUri.includes('/files/')
      ? named(part.fileData.fileUri).text : part.fileData.mimeType
    const result = part.functionResponse?.response
    return part.text ?? part.inlineData?.mimeType ?? result.output ?? result.content
  })
}

function partsOf(model, { tools, contents, generationConfig: config }, texts) {
  const tool = Object.assign({}, ...asList(tools))
  if (tool.functionDeclarations && !contents.at(-1).parts[0].functionResponse) {
    const functionCall = { name: tool.functionDeclarations[0].name, args: toolArguments }
    return [{ functionCall, thoughtSignature: 'c2ln' }]
  }
  if (model.endsWith('-image')) return [{ inlineData: { mimeType: 'image/png', data: png } }]
  if (model.endsWith('-tts')) return [{ inlineData: { mimeType: 'audio/L16', data: 'AAAA' } }]
  const text = reply(texts, config?.responseMimeType)
  return [...tool.codeExecution ? [{ codeExecutionResult: { output: '42' } }] : [], { text }]
}

function generate(model, body) {
  const cache = body.cachedContent && named(body.cachedContent)
  const tool = Object.assign({}, ...asList(body.tools))
  const texts = textsOf(body.contents)
  const [input, cached] = [tokens(texts), cache?.usageMetadata.totalTokenCount ?? 0]
  const parts = partsOf(model, body, [...cache?.texts ?? [], ...texts])
  const candidate = { content: { role: 'model', parts }, finishReason: 'STOP' }
  const webSearchQueries = ['tides', 'moon']
  if (tool.googleSearch) {
    const groundingChunks = [{ web: { uri: 'https://tides.example/', title: 'Tides' } }]
    candidate.groundingMetadata = { webSearchQueries, groundingChunks }
  }
  if (tool.fileSearch) {
    const [fileSearchStore] = tool.fileSearch.fileSearchStoreNames
    const groundingChunks = named(fileSearchStore).files.map(({ text }) =>
      ({ retrievedContext: { text, fileSearchStore } }))
    candidate.groundingMetadata = { groundingChunks }
  }
  // Google bills the results of tools as input, except those of its search.
  const toolInput = tool.googleSearch || tool.codeExecution || tool.fileSearch ? 3000 : 0
  const modality = parts[0].inlineData?.mimeType.split('/')[0].toUpperCase() ?? 'TEXT'
  const searches = model.startsWith('gemini-3') ? webSearchQueries.length : 1
  charge(`gemini/${model}`, {
    input_cost_per_token: input + (tool.googleSearch ? 0 : toolInput),
    cache_read_input_token_cost: cached,
    [modality === 'IMAGE' ? 'output_cost_per_image_token' : 'output_cost_per_token']: outputTokens,
    search_context_cost_per_query: tool.googleSearch ? searches : 0
  })
  const inputModality = texts.some((text) => text.startsWith('audio/')) ? 'AUDIO' : 'TEXT'
  return {
    candidates: [candidate], modelVersion: model,
    usageMetadata: {
      promptTokenCount: input + cached, cachedContentTokenCount: cached,
      promptTokensDetails: [{ modality: inputModality, tokenCount: input + cached }],
      toolUsePromptTokenCount: toolInput, candidatesTokenCount: outputTokens,
      candidatesTokensDetails: [{ modality, tokenCount: outputTokens }],
      totalTokenCount: input + cached + toolInput + outputTokens
    }
  }
}

function generationStream(response) {
  const [candidate] = response.candidates
  const chunk = (text) => ({ candidates: [{ content: { role: 'model', parts: [{ text }] } }] })
  const { text } = candidate.content.parts[0]
  if (text === undefined) return eventStream([response])
  const last = { ...candidate, ...chunk('').candidates[0] }
  return eventStream([...pieces(text).map(chunk), { ...response, candidates: [last] }])
}

function embed(model, requests) {
  const promptTokenCount = tokens(requests.map(({ content }) => content))
  charge(`gemini/${model}`, { input_cost_per_token: promptTokenCount })
  const embeddings = requests.map(() => ({ values: [0.5, 0.25] }))
  return { embeddings, usageMetadata: { promptTokenCount } }
}

function createCache({ model, contents }) {
  const texts = textsOf(contents)
  const usageMetadata = { totalTokenCount: tokens(texts) }
  charge(model.replace('models/', 'gemini/'), { input_cost_per_token: tokens(texts) })
  return resource('cachedContents', store('c', { model, usageMetadata }, { texts }))
}

function upload({ body, url }) {
  const session = url.searchParams.get('upload_id')
  if (!session) {
    const location = `${url.origin}${url.pathname}?upload_id=${store('u', body.file).id}`
    return Response.json({}, { headers: { 'x-goog-upload-url': location } })
  }
  const fields = { mimeType: find(session).mimeType, createTime: new Date().toISOString() }
  const file = store('g', { ...fields, state: 'ACTIVE' }, { text: body.toString() })
  file.uri = `${url.origin}/v1beta/files/${file.id}`
  const headers = { 'x-goog-upload-status': 'final' }
  return Response.json({ file: resource('files', file) }, { headers })
}

function interact({ model, input, previous_interaction_id: previous }) {
  const texts = [...previous ? find(previous).texts : [], input]
  const total_input_tokens = tokens(texts)
  charge(`gemini/${model}`,
    { input_cost_per_token: total_input_tokens, output_cost_per_token: outputTokens })
  return store('v1_', {
    object: 'interaction', model, status: 'completed',
    steps: [{ type: 'model_output', content: [{ type: 'text', text: reply(texts) }] }],
    usage: { total_input_tokens, total_output_tokens: outputTokens }
  }, { texts })
}

const betaRoutes = {
  'POST /v1beta/models/*:generateContent': ({ body }, model) => generate(model, body),
  'POST /v1beta/models/*:streamGenerateContent': ({ body }, model) =>
    generationStream(generate(model, body)),
  'POST /v1beta/models/*:batchEmbedContents': ({ body }, model) => embed(model, body.requests),
  'POST /v1beta/models/*:countTokens': ({ body }) => ({ totalTokens: tokens(body.contents) }),
  'POST /v1beta/interactions': ({ body }) => interact(body),

  'POST /v1beta/cachedContents': ({ body }) => createCache(body),
  'PATCH /v1beta/cachedContents/*': (_, id) => resource('cachedContents', find(id)),
  'DELETE /v1beta/cachedContents/*': (_, id) => remove(id) && {},

  'POST /v1beta/fileSearchStores': () =>
    resource('fileSearchStores', store('s', {}, { files: [] })),
  'POST /v1beta/fileSearchStores/*:importFile': ({ body }, id) => {
    find(id).files.push(named(body.fileName))
    return resource(`fileSearchStores/${id}/operations`, store('o', {}))
  },
  'GET /v1beta/fileSearchStores/*/operations/*': (_, parent, id) =>
    resource(`fileSearchStores/${find(parent).id}/operations`, { ...find(id), done: true }),

  'POST /upload/v1beta/files': upload,
  'GET /v1beta/files': () => ({ files: stored('g').map((file) => resource('files', file)) }),
  'GET /v1beta/files/*': (_, id) => resource('files', find(id))
}

// Google's SDK uses v1, and Vercel's v1beta.
export const routes = Object.fromEntries(Object.entries(betaRoutes).map(([route, handle]) =>
  [route.replace('/v1beta/', '/v1(?:beta)?/'), handle]))
