"""Python's SDKs, and frameworks on top of them, as callers of the gateway: nothing is changed but
their base URL. world_test.go runs this. The fake provider does what the model's name says."""

import asyncio
import gzip
import importlib
import json
import os
import unittest

os.environ['LITELLM_LOCAL_MODEL_COST_MAP'] = 'True'  # or it asks the network as it is imported
os.environ['LITELLM_LOCAL_ANTHROPIC_BETA_HEADERS'] = 'True'
os.environ['HF_HUB_OFFLINE'] = '1'  # no tokenizer downloads
os.environ['LANGSMITH_TRACING_V2'] = 'false'

import openai

GATEWAY = os.environ['GATEWAY_URL']
MESSAGES = [{'role': 'user', 'content': 'hello'}]
AT_ONCE = {'X-Leased-Max-Wait': '0'}


def installed(name):
    """Returns a package, or skips the test."""
    try:
        return importlib.import_module(name)
    except ImportError as err:
        raise unittest.SkipTest(f'not installed: {err.name}') from err


def said(chunks):
    return ''.join(c.choices[0].delta.content or '' for c in chunks if c.choices)


class OpenAI(unittest.TestCase):
    def setUp(self):
        self.api = openai.OpenAI(api_key='sk-test', base_url=GATEWAY + '/v1', max_retries=0)
        self.addCleanup(self.api.close)

    def chat(self, model='m', **more):
        return self.api.chat.completions.create(model=model, messages=MESSAGES, **more)

    def test_answers(self):
        self.assertEqual(self.chat().usage.total_tokens, 150)
        self.assertEqual(said(self.chat(stream=True)), 'Hello world')
        self.assertEqual(said(self.chat('packed', stream=True)), 'Hello world')
        *_, last = self.chat(stream=True, stream_options={'include_usage': True})
        self.assertEqual(last.usage.total_tokens, 150)
        tool = self.chat('tool').choices[0].message.tool_calls[0]
        self.assertEqual(tool.function.arguments, '{"a":1}')

    def test_responses(self):
        ask = {'model': 'm', 'input': 'hello'}
        self.assertEqual(self.api.responses.create(**ask).output_text, 'Hello world')
        with self.api.responses.stream(**ask) as stream:
            self.assertEqual(stream.get_final_response().output_text, 'Hello world')

    def test_packed_call(self):
        body = gzip.compress(json.dumps({'model': 'm', 'messages': MESSAGES}).encode())
        answer = self.api._client.post(GATEWAY + '/v1/chat/completions', content=body, headers={
            'Content-Encoding': 'gzip', 'Content-Type': 'application/json'})
        self.assertEqual(answer.json()['usage']['total_tokens'], 150)

    def test_many_at_once(self):
        async def all_of_them():
            async with openai.AsyncOpenAI(api_key='k', base_url=GATEWAY + '/v1') as api:
                calls = [api.responses.create(model='m', input='hello') for _ in range(50)]
                await asyncio.gather(*calls)

        asyncio.run(all_of_them())

    def test_errors(self):
        with self.assertRaises(openai.InternalServerError):
            self.chat('overloaded')
        above_limit = self.chat(max_tokens=1_000_001)
        self.assertEqual(above_limit.choices[0].message.content, 'Hello world')
        with self.assertRaises(Exception):  # noqa: B017 (the SDK passes on its transport's error)
            said(self.chat('cut', stream=True))
        with self.assertRaises(openai.APITimeoutError):
            self.chat('hangs', timeout=0.3)

    def test_tries_again(self):
        self.api.max_retries = 2
        self.assertEqual(self.chat('busy').usage.total_tokens, 150)


class Others(unittest.TestCase):
    def test_anthropic(self):
        anthropic = installed('anthropic')
        with anthropic.Anthropic(api_key='k', base_url=GATEWAY, max_retries=0) as api:
            ask = {'model': 'm', 'max_tokens': 100, 'messages': MESSAGES}
            self.assertEqual(api.messages.create(**ask).content[0].text, 'Hello world')
            with api.messages.stream(**ask) as stream:
                self.assertEqual(stream.get_final_text(), 'Hello world')
            with self.assertRaises(anthropic.APIStatusError):
                api.messages.create(**ask | {'model': 'overloaded'})

    def test_gemini(self):
        genai = installed('google.genai')
        api = genai.Client(api_key='k', http_options=genai.types.HttpOptions(base_url=GATEWAY))
        ask = {'model': 'm', 'contents': 'hello'}
        self.assertEqual(api.models.generate_content(**ask).text, 'Hello world')
        chunks = api.models.generate_content_stream(**ask)
        self.assertEqual(''.join(c.text or '' for c in chunks), 'Hello world')

    def test_litellm(self):
        litellm = installed('litellm')
        litellm.suppress_debug_info = True
        litellm.telemetry = False
        for model, base in ('openai/m', '/v1'), ('anthropic/m', ''), ('gemini/m', ''):
            with self.subTest(model):
                ask = {'model': model, 'api_base': GATEWAY + base, 'api_key': 'k',
                       'messages': MESSAGES}
                answer = litellm.completion(**ask).choices[0].message
                self.assertEqual(answer.content, 'Hello world')
                self.assertEqual(said(litellm.completion(**ask, stream=True)), 'Hello world')

    def test_langchain(self):
        chat = installed('langchain_openai').ChatOpenAI
        for how in {}, {'use_responses_api': True}:
            with self.subTest(how):
                model = chat(model='m', api_key='k', base_url=GATEWAY + '/v1', **how)
                self.assertEqual(model.invoke('hello').text, 'Hello world')
                self.assertEqual(''.join(c.text for c in model.stream('hello')), 'Hello world')


class ZEmptyBudget(unittest.TestCase):
    """It is the last one, by its name."""

    def test_refusal(self):
        api = openai.OpenAI(api_key='k', base_url=GATEWAY + '/v1', default_headers=AT_ONCE)
        api.chat.completions.create(model='long', messages=MESSAGES)
        with self.assertRaises(openai.RateLimitError) as refused:
            api.chat.completions.create(model='m', max_tokens=2000, messages=MESSAGES)
        self.assertEqual(refused.exception.code, 'rate_limit_exceeded')
        self.assertGreaterEqual(int(refused.exception.response.headers['retry-after']), 1)


if __name__ == '__main__':
    unittest.main()
