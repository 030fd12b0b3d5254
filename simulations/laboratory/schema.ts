/**
 * `murmur simulate schema`: the scenario file format as JSON Schema, for completion and validation
 * in editors.
 */
import { toJsonSchema, type ConversionConfig } from '@valibot/to-json-schema'
import {
  acceptedNames,
  documentedName,
  describeValidRange,
  type Setting,
} from '../../src/base/settings.js'
import { gossipSettings } from '../../src/gossip/settings.js'
import { NODE_FORMS, gossipScenarioSchema, settings } from './scenario-schema.js'

const CONVERSION_CONFIG = {
  // Describe values as written, before strings such as `20 s` are parsed.
  typeMode: 'input',
  // The draft with the best editor support.
  target: 'draft-07',
  errorMode: 'ignore',
} as const satisfies ConversionConfig

export function scenarioSchema(): object {
  return toJsonSchema(gossipScenarioSchema, {
    ...CONVERSION_CONFIG,
    overrideSchema: ({ valibotSchema }) => {
      if (valibotSchema === settings) return settingsSchema()
      return valibotSchema === gossipScenarioSchema.entries.nodes ? nodesSchema() : undefined
    },
  })
}

function nodesSchema() {
  const forms = NODE_FORMS.map((form) => {
    const schema = toJsonSchema(form, CONVERSION_CONFIG)
    // Only the root schema declares `$schema`.
    delete schema.$schema
    return schema
  })
  return {
    description:
      'A count (named n1, n2, ...), a count spread over datacenters and racks, or a list.',
    anyOf: forms,
  }
}

function settingsSchema() {
  const profile = { enum: ['lan', 'calm', 'wan'], description: 'Preset for failure detection.' }
  const others = Object.entries<Setting>(gossipSettings).flatMap(([key, setting]) => {
    const documented = documentedName(key, setting)
    const alias = { deprecated: true, description: `Deprecated alias of ${documented}.` }
    return acceptedNames(key, setting).map((name): [string, object] => [
      name,
      { ...toSettingSchema(setting), ...(name !== documented && alias) },
    ])
  })
  return {
    type: 'object' as const,
    description: 'Gossip settings of all nodes. Omitted settings have their defaults.',
    properties: { profile, ...Object.fromEntries(others) },
    additionalProperties: false,
  }
}

function toSettingSchema(setting: Setting): object {
  const about = `${setting.why} (${describeValidRange(setting)})`
  const common = { description: about, default: setting.default }
  switch (setting.kind) {
    case 'number':
      return {
        ...common,
        type: setting.fraction === true ? 'number' : 'integer',
        minimum: setting.min,
        maximum: setting.max,
      }
    case 'choice':
      return { ...common, enum: setting.choices }
    case 'flag':
      return { ...common, type: 'boolean' }
    case 'text':
    case 'list':
      return common
  }
}
