// Finds the request fields of the pinned SDKs in their type declarations, and the headers in their
// code. Vercel's providers have no types for requests, so only their headers are found.
import { readdirSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'

import ts from 'typescript'

// The request types of the endpoints that virtual keys may use. `closed` matches the others.
const providers = {
  openai: {
    types: 'openai/resources',
    roots: /Params$|ClientEvent$/,
    closed: RegExp('/(admin|beta|evals|fine-tuning|graders|webhooks|calls|client-secrets|live|' +
      'voices|voice-consents)[/.]|Character'),
    sources: ['openai', '@ai-sdk/openai/dist']
  },
  anthropic: {
    types: '@anthropic-ai/sdk/resources',
    roots: /^(Message|Batch|File|Skill|Version|Model)\w+Params$/,
    closed: /resources\/(?!(beta\/)?(messages|files|skills|models)[/.])/,
    sources: ['@anthropic-ai/sdk', '@ai-sdk/anthropic/dist']
  },
  gemini: {
    types: '@google/genai/dist/node',
    roots: /Parameters$|^CreateInteractionRequest$/,
    closed: /#(Live|BaseUrl|Operation|Internal|\w*(Tuning|Hyper|AuthToken|Reward|UpdateModel))/,
    sources: ['@google/genai/dist/node', '@ai-sdk/google/dist']
  }
}

// These names mean nothing without their parent's, so they are listed as parent.name.
const generic = new Set(['id', 'url', 'uri', 'model'])
// These members of Google's request types are not sent.
const unsent = /^(httpOptions|abortSignal|inlined\w*Responses)$/
const header = /['"`]((?:x|openai|anthropic|api)-[a-z0-9-]+)['"`]/gi

function files(directory, suffix) {
  const root = resolve('node_modules', directory)
  return readdirSync(root, { recursive: true }).filter((name) => name.endsWith(suffix)).sort()
    .map((name) => `${root}/${name}`)
}

/** Returns the request types as [path, type]. */
function requestTypes(program, names, { roots, closed }) {
  const checker = program.getTypeChecker()
  return names.flatMap((file) => program.getSourceFile(file).statements
    .filter((node) => ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node))
    .filter(({ name }) => roots.test(name.text) && !closed.test(`${file}#${name.text}`))
    .map((node) => [[node.name.text], checker.getTypeAtLocation(node)]))
}

/**
 * Returns a Map from each name to the paths that have it, shortest first. A path begins with the
 * request type. A tool's type is named tool:TYPE, and a header is named header:NAME.
 */
export function fieldsOf(providerName) {
  const provider = providers[providerName]
  const names = files(provider.types, '.d.ts')
  const program = ts.createProgram(names,
    { strict: true, types: [], module: ts.ModuleKind.NodeNext })
  const checker = program.getTypeChecker()
  const queue = requestTypes(program, names, provider)
  const visited = new Set()
  const found = new Map()
  const add = (name, path) => found.set(name, [...found.get(name) ?? [], path])
  for (const [path, type] of queue) {
    const parent = path.findLast((name) => name !== '*')
    const key = `${type.id} ${parent} ${path.at(-3) === 'tools'}`
    if (visited.has(key)) continue
    visited.add(key)
    if (type.isUnion()) {
      queue.push(...type.types.map((member) => [path, member]))
    } else if (checker.isArrayType(type)) {
      queue.push([[...path, '*'], checker.getTypeArguments(type)[0]])
    } else if (type.isStringLiteral() && path.slice(-3).join('/') === 'tools/*/type') {
      if (!path.includes('url_sources')) add(`tool:${type.value}`, path) // that one names tools
    } else if (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) {
      for (const property of checker.getPropertiesOfType(type)) {
        const { name, declarations: [declaration] = [] } = property
        if (!declaration || !names.includes(declaration.getSourceFile().fileName) ||
          property.flags & ts.SymbolFlags.Method || unsent.test(name)) continue
        const owner = path.length > 1 ? `${parent}.` : ''
        add(generic.has(name) ? owner + name : name, [...path, name])
        queue.push([[...path, name], checker.getTypeOfSymbol(property)])
      }
      const values = type.getStringIndexType()
      if (values) queue.push([[...path, '*'], values])
    }
  }
  for (const file of provider.sources.flatMap((directory) => files(directory, '.mjs'))) {
    for (const [, name] of readFileSync(file, 'utf8').matchAll(header)) {
      if (!/^x-stainless-/i.test(name)) add(`header:${name.toLowerCase()}`, [file])
    }
  }
  return found
}
