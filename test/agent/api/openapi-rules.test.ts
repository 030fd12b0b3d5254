/**
 * The rules that code generators need, checked throughout the OpenAPI document.
 * `generated-clients.release.test.ts` runs the generators themselves.
 */
import { expect, test } from '@jest/globals'
import * as v from 'valibot'
import { createOpenApiDocument } from '../../../src/agent/api/openapi.ts'

type Part = Readonly<Record<string, unknown>>

interface Rule {
  readonly rule: string
  readonly appliesTo: (part: Part, pointer: string) => boolean
  readonly holds: (part: Part) => boolean
}

/** Lists every object within a value, with its path. */
function listParts(value: unknown, pointer = ''): (readonly [string, Part])[] {
  if (typeof value !== 'object' || value === null) return []
  const within = Object.entries(value).flatMap(([key, each]) =>
    listParts(each, `${pointer}/${key}`),
  )
  return [[pointer, { ...value }], ...within]
}

function countSuccessBodies(responses: Part): number {
  const bodies = Object.entries(responses)
    .filter(([status]) => status.startsWith('2'))
    .map(([, response]) => v.parse(v.object({ content: v.optional(v.unknown()) }), response))
  return new Set(bodies.map((body) => JSON.stringify(body))).size
}

const InlineOneOf = v.object({
  oneOf: v.array(
    v.object({ required: v.array(v.string()), additionalProperties: v.optional(v.boolean()) }),
  ),
})

/** Whether an explicitly open alternative also matches the fields of another. */
function hasAmbiguousAlternative({ oneOf }: v.InferOutput<typeof InlineOneOf>): boolean {
  const countMatches = (names: readonly string[]): number =>
    oneOf.filter(({ required }) => names.every((name) => required.includes(name))).length
  return oneOf.some((each) => each.additionalProperties === true && countMatches(each.required) > 1)
}

const parts = listParts(createOpenApiDocument('0.0.0'))

test.each<Rule>([
  {
    rule: 'an integer has 64 bits',
    appliesTo: ({ type }) => type === 'integer',
    holds: ({ format }) => format === 'int64',
  },
  {
    rule: 'a number has double precision',
    appliesTo: ({ type }) => type === 'number',
    holds: ({ format }) => format === 'double',
  },
  {
    rule: 'a constant has its type',
    appliesTo: (part) => 'const' in part,
    holds: ({ type, const: value }) => type === typeof value,
  },
  {
    rule: 'an object outside a oneOf says whether it can have further fields',
    appliesTo: ({ type }, pointer) => type === 'object' && !/oneOf\/\d+$/.test(pointer),
    holds: (part) => 'additionalProperties' in part,
  },
  {
    rule: 'the alternatives of a oneOf differ in more than their constants',
    appliesTo: (part) => v.is(InlineOneOf, part),
    holds: (part) => !hasAmbiguousAlternative(v.parse(InlineOneOf, part)),
  },
  {
    rule: 'the alternatives of a named union have names',
    appliesTo: (_, pointer) => /^\/components\/schemas\/\w+\/(any|one)Of\/\d+$/.test(pointer),
    holds: (part) => '$ref' in part,
  },
  {
    rule: 'a request body is JSON, or else both text and bytes',
    appliesTo: (_, pointer) => pointer.endsWith('/requestBody/content'),
    holds: (part) =>
      ['application/json', 'text/plain,application/octet-stream'].includes(
        Object.keys(part).join(),
      ),
  },
  {
    rule: 'a body of bytes is binary',
    appliesTo: (_, pointer) => pointer.endsWith('/application/octet-stream/schema'),
    holds: ({ format }) => format === 'binary',
  },
  {
    rule: 'JSON is the first media type of a body',
    appliesTo: (part) => 'application/json' in part,
    holds: (part) => Object.keys(part)[0] === 'application/json',
  },
  {
    rule: 'all successful responses of an operation have one schema',
    appliesTo: (_, pointer) => pointer.endsWith('/responses'),
    holds: (responses) => countSuccessBodies(responses) === 1,
  },
])('$rule', ({ appliesTo, holds }) => {
  const subjects = parts.filter(([pointer, part]) => appliesTo(part, pointer))
  expect(subjects).not.toEqual([])
  expect(subjects.filter(([, part]) => !holds(part)).map(([pointer]) => pointer)).toEqual([])
})
