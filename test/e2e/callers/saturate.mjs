// One process of TestSaturation. Each line of input has the name of a scenario and a gateway's URL,
// and starts ten callers of OpenAI's SDK with its default retries. A failed call prints the name.
import console from 'node:console'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'

import OpenAI from 'openai'

const request = { model: 'gpt-4o', max_tokens: 4978, messages: [{ role: 'user', content: 'Hi' }] }

async function call(client, name) {
  for (;;) {
    try {
      await client.chat.completions.create(request)
    } catch {
      console.log(name)
      await setTimeout(5000)
    }
  }
}

console.log('ready')
for await (const line of createInterface(process.stdin)) {
  const [name, url] = line.split(' ')
  const client = new OpenAI({ baseURL: new URL('/v1', url).href, apiKey: 'key' })
  for (let i = 0; i < 10; i++) call(client, name)
}
process.exit()
