// The request fields that the gateway must act on. fields.test.mjs probes each class:
//
//   object    names a stored object: its owner's ID is translated, and another team's is not
//   removed   is a credential, or selects the provider's account: it does not reach the provider
//   input     adds input of unknown size: the sample reserves far more than its text costs
//   priced    has a price of its own: the sample reserves it, or is rejected if the model has none
//   quantity  scales the price: the two samples reserve different amounts
//
// A sample is a request body. Its `$path` replaces the default endpoint, and it sends `$headers`.
// other-fields.txt lists all remaining fields.

const url = 'https://files.example/a'
const words = (text) => text.trim().split(/\s+/)
const tools = (...entries) => ({ tools: entries })
const samples = (names, sample) => Object.fromEntries(words(names).map((n) => [n, sample(n)]))
const toolTypes = (types, fields = () => ({})) => Object.fromEntries(words(types).map((type) =>
  [`tool:${type}`, tools({ type, ...fields(type) })]))
/** Returns two samples that differ in one value. */
const varying = (sample, low, high) => [sample(low), sample(high)]

const inputPart = (part) => ({ input: [{ role: 'user', content: [part] }] })
const chat = (body) => ({ $path: '/v1/chat/completions', ...body })
const image = (body) => ({ $path: '/v1/images/generations', model: 'media', ...body })

export const openai = {
  path: '/v1/responses',
  object: words(`approval_request_id container container_id conversation conversation.id
    comparison_response_id file_id file_ids input.id input_file_id items.id part_ids
    previous_request_id previous_response_id skill_id vector_store_id vector_store_ids version
    video.id video_id`),
  removed: words(`header:api-key header:openai-organization header:openai-project
    header:x-api-key`),
  input: {
    previous_response_id: { previous_response_id: 'resp_1' },
    conversation: { conversation: 'conv_1' },
    'conversation.id': { conversation: { id: 'conv_2' } },
    'prompt.id': { prompt: { id: 'pmpt_1' } },
    'input.id': { input: [{ id: 'msg_1' }] },
    'audio.id': chat({ messages: [{ role: 'assistant', audio: { id: 'audio_1' } }] }),
    file_id: inputPart({ type: 'input_file', file_id: 'file-1' }),
    file_url: inputPart({ type: 'input_file', file_url: url }),
    image_url: inputPart({ type: 'input_image', image_url: url }),
    'image_url.url': chat({ messages: [{ content: [{ type: 'image_url', image_url: { url } }] }] }),
    ...toolTypes('code_interpreter file_search mcp web_search web_search_preview'),
    'tool:shell': tools({ type: 'shell', environment: { type: 'container_auto' } })
  },
  priced: {
    service_tier: { service_tier: 'flex' },
    modalities: chat({ modalities: ['audio'] }),
    input_audio: chat({ messages: [{ content: [{ input_audio: { data: 'AAAA' } }] }] }),
    web_search_options: chat({ web_search_options: {} }),
    environment: tools({ type: 'shell', environment: { type: 'container_auto' } }),
    tools: { input: [{ type: 'additional_tools', ...tools({ type: 'web_search' }) }] },
    ...samples('add replace', (name) => ({
      input: [{ tools: { [name]: [{ definition: { type: 'web_search' } }] } }]
    })),
    'svg.model': image({ svg: { model: 'unlisted' } }),
    ...toolTypes(`clock code_interpreter file_search image_generation video_read web_search
      web_search_2025_08_26 web_search_preview web_search_preview_2025_03_11`)
  },
  quantity: {
    ...samples('best_of max_completion_tokens max_tokens n', (name) =>
      varying((n) => chat({ max_tokens: 10, [name]: n }), 20, 40)),
    max_output_tokens: varying((max_output_tokens) => ({ max_output_tokens }), 20, 40),
    max_tool_calls: varying((max_tool_calls) =>
      ({ max_tool_calls, ...tools({ type: 'web_search' }) }), 1, 4),
    memory_limit: varying((memory_limit) =>
      tools({ type: 'code_interpreter', container: { type: 'auto', memory_limit } }), '1g', '4g'),
    prompt_cache_retention: varying((prompt_cache_retention) =>
      ({ input: 'Hi', prompt_cache_retention }), 'in_memory', '24h'),
    ttl: varying((ttl) => ({ prompt_cache_options: { ttl } }), '30m', '24h'),
    quality: varying((quality) => image({ quality }), 'standard', 'hd'),
    size: varying((size) => image({ size }), '512x512', '1024x1024'),
    seconds: varying((seconds) => ({ $path: '/v1/videos', model: 'media', seconds }), '4', '8')
  }
}

const block = (content) => ({ messages: [{ role: 'user', content: [content] }] })
const named = (type) => ({ name: type.replace(/_\d+$/, '') })
const search = { type: 'web_search_20250305', name: 'web_search' }
const advisor = { type: 'advisor_20260301', name: 'advisor', model: 'unlisted' }
const added = (definition) =>
  block({ type: 'tool_addition', tool: { type: 'tool_definition', definition } })
const webSearches = 'web_search_20250305 web_search_20260209 web_search_20260318'

export const anthropic = {
  path: '/v1/messages',
  object: words('container container.id file_id previous_message_id skill_id version'),
  removed: words(`header:anthropic-organization-id header:anthropic-user-profile-id
    header:anthropic-workspace-id header:api-key header:x-api-key`),
  input: {
    thread: { thread: { type: 'continue', previous_message_id: 'msg_1' } },
    file_id: block({ type: 'document', source: { type: 'file', file_id: 'file_1' } }),
    'source.url': block({ type: 'document', source: { type: 'url', url } }),
    'tool:mcp_toolset': tools({ type: 'mcp_toolset', mcp_server_name: 'a' }),
    mcp_servers: { mcp_servers: [{ type: 'url', name: 'a', url }] },
    definition: added({ type: 'web_fetch_20250910', name: 'web_fetch' }),
    ...toolTypes(`${webSearches} code_execution_20250522 code_execution_20250825
      code_execution_20260120 code_execution_20260521 web_fetch_20250910 web_fetch_20260209
      web_fetch_20260309 web_fetch_20260318`, named)
  },
  priced: {
    speed: { speed: 'fast' },
    inference_geo: { inference_geo: 'us' },
    'fallbacks.model': { fallbacks: [{ model: 'unlisted' }] },
    'tools.model': tools(advisor),
    'tool:advisor_20260301': tools(advisor),
    definition: added(search),
    'definition.model': added(advisor),
    ...toolTypes(webSearches, named)
  },
  quantity: {
    max_tokens: varying((max_tokens) => ({ max_tokens }), 20, 40),
    max_uses: varying((max_uses) => tools({ ...search, max_uses }), 1, 4),
    cache_control: varying((name) => ({ [name]: { type: 'ephemeral' } }), 'unknown_field',
      'cache_control'),
    ttl: varying((ttl) => ({ cache_control: { type: 'ephemeral', ttl } }), '5m', '1h')
  }
}

const interaction = (body) => ({ $path: '/v1beta/interactions', ...body })
const generation = (generationConfig) => ({ generationConfig })
const video = (parameters) =>
  ({ $path: '/v1beta/models/media:predictLongRunning', instances: [{}], parameters })
const googleTools = (names) => samples(names, (name) => tools({ [name]: {} }))
const interactionTools = (types) => Object.fromEntries(Object.entries(toolTypes(types))
  .map(([name, body]) => [name, interaction(body)]))
const searchTools = `enterpriseWebSearch exaAiSearch googleMaps googleSearch googleSearchRetrieval
  parallelAiSearch retrieval`
const document = { type: 'document', uri: url, mime_type: 'application/pdf' }

export const gemini = {
  path: '/v1beta/models/MODEL:generateContent',
  object: words(`cachedContent cached_content content.uri downloadUri environment
    environment_id file.uri fileName fileSearchStoreNames fileUri file_name file_search_store_names
    input.uri operationName parent previous_interaction_id video.uri`),
  removed: words('header:x-goog-api-key header:x-goog-user-project'),
  input: {
    cachedContent: { cachedContent: 'cachedContents/a' },
    cached_content: interaction({ cached_content: 'cachedContents/b' }),
    previous_interaction_id: interaction({ previous_interaction_id: 'v1_a' }),
    continuationToken: { continuationToken: 'AAAA' },
    continuation_token: interaction({ continuation_token: 'AAAA' }),
    fileUri: { contents: [{ parts: [{ fileData: { fileUri: url, mimeType: 'video/mp4' } }] }] },
    'input.uri': interaction({ input: [document] }),
    'content.uri': interaction({ input: [{ type: 'user_input', content: [document] }] }),
    mcpServers: tools({ mcpServers: [{ name: 'a' }] }),
    ...googleTools(`${searchTools} codeExecution fileSearch urlContext`),
    ...interactionTools('code_execution file_search mcp_server retrieval url_context')
  },
  priced: {
    serviceTier: { serviceTier: 'flex' },
    service_tier: interaction({ service_tier: 'flex' }),
    added_tools: interaction({ input: [{ added_tools: [{ type: 'google_search' }] }] }),
    responseModalities: generation({ responseModalities: ['IMAGE'] }),
    response_modalities: interaction({ response_modalities: ['image'] }),
    responseFormat: generation({ responseFormat: [{ image: {} }] }),
    response_format: interaction({ response_format: { type: 'image' } }),
    agent: interaction({ model: undefined, agent: 'deep-research' }),
    ...googleTools(searchTools),
    ...interactionTools('google_maps google_search retrieval')
  },
  quantity: {
    ...samples('candidateCount maxOutputTokens', (name) =>
      varying((n) => generation({ maxOutputTokens: 100, [name]: n }), 2, 4)),
    max_output_tokens: varying((n) =>
      interaction({ generation_config: { max_output_tokens: n } }), 20, 40),
    durationSeconds: varying((durationSeconds) => video({ durationSeconds }), 4, 8),
    resolution: varying((resolution) => video({ resolution }), '720p', '1080p'),
    // The SDK renames the following fields.
    numberOfVideos: varying((sampleCount) => video({ sampleCount }), 1, 2),
    numberOfImages: varying((sampleCount) =>
      ({ ...video({ sampleCount }), $path: '/v1beta/models/media:predict' }), 1, 2),
    imageSize: varying((sampleImageSize) =>
      ({ ...video({ sampleCount: 1, sampleImageSize }), $path: '/v1beta/models/media:predict' }),
    '1K', '2K')
  }
}
