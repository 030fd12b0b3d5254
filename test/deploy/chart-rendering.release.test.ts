/** Tests what Helm renders from the chart for values that the life cycle test does not use. */
import { expect, test } from '@jest/globals'
import { execFileSync, spawnSync } from 'node:child_process'
import { parseAllDocuments } from 'yaml'
import { findOnPath } from '../../scripts/mdbook.ts'

interface Container {
  readonly resources: { readonly requests?: { readonly memory?: string | number } }
}

interface PodSpec {
  readonly initContainers: readonly Container[]
  readonly containers: readonly Container[]
  readonly volumes: readonly Readonly<Record<string, { readonly defaultMode?: number }>>[]
  readonly affinity: { readonly podAffinity?: object; readonly podAntiAffinity: object }
}

/** Returns the pod template of the first rack. */
function renderPod(...flags: readonly string[]): PodSpec {
  const args = ['template', 'orders', 'deploy/helm', '--show-only', 'templates/racks.yaml']
  const text = execFileSync('helm', [...args, '--set', 'secret=keys,tls=false', ...flags], {
    encoding: 'utf8',
  })
  const [first] = parseAllDocuments(text, { version: '1.1' })
  const statefulSet = first?.toJS() as { spec: { template: { spec: PodSpec } } }
  return statefulSet.spec.template.spec
}

const testWithHelm = findOnPath('helm', process.env['PATH'] ?? '') === null ? test.skip : test

testWithHelm.each([1, 2])('with %i racks, all pods avoid each other (needs helm)', (count) => {
  const racks = ['a', 'b'].slice(0, count).map((name) => ({ name, replicas: 3 }))
  const { affinity } = renderPod('--set-json', `racks=${JSON.stringify(racks)}`)
  const labelSelector = {
    matchLabels: { 'app.kubernetes.io/name': 'murmur', 'app.kubernetes.io/instance': 'orders' },
  }
  const terms = ['topology.kubernetes.io/zone', 'kubernetes.io/hostname'].map((topologyKey) => ({
    weight: expect.any(Number),
    podAffinityTerm: { topologyKey, labelSelector },
  }))
  expect(affinity).toEqual({
    podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: terms },
  })
})

testWithHelm.each<[string, string | number | undefined]>([
  ['resources.limits.memory=512Mi', '512Mi'],
  ['resources.limits.memory=0.5Gi', '0.5Gi'],
  ['resources.limits.memory=600M', '600M'],
  ['resources.limits.memory=536870912', 536_870_912],
  ['resources.limits.memory=1G', '1G'],
  ['resources.limits.memory=1Ti', '1Gi'],
  ['resources.limits=null', '1Gi'],
  ['resources.limits.memory=512Mi,resources.requests.memory=256Mi', '256Mi'],
  ['resources=null', undefined],
])('with %s, the memory request is %s (needs helm)', (values, expected) => {
  const { initContainers, containers } = renderPod('--set', values)
  const requests = [...initContainers, ...containers].map((it) => it.resources.requests?.memory)
  expect(requests).toEqual([expected, expected])
})

testWithHelm(
  'the settings, which may hold a join token, are as private as the secrets (needs helm)',
  () => {
    const { volumes } = renderPod('--set', 'tls=orders-tls')
    const modes = volumes.map((volume) => (volume['configMap'] ?? volume['secret'])?.defaultMode)
    expect(modes).toEqual([0o400, 0o400, 0o400])
  },
)

testWithHelm('the chart needs tls, or its explicit absence (needs helm)', () => {
  const render = (values: string) =>
    spawnSync('helm', ['template', 'orders', 'deploy/helm', '--set', values]).status
  const choices = ['', ',tls=', ',tls=true', ',tls=false', ',tls=orders-tls']
  expect(choices.map((tls) => render(`secret=keys${tls}`))).toEqual([1, 1, 1, 0, 0])
})

testWithHelm('names that look like numbers or booleans stay strings in labels (needs helm)', () => {
  const racks = JSON.stringify(['1', 'y'].map((name) => ({ name, replicas: 1 })))
  const flags = ['--set', 'secret=keys,tls=false', '--set-json', `racks=${racks}`]
  const text = execFileSync('helm', ['template', 'on', 'deploy/helm', ...flags]).toString()
  const labels = parseAllDocuments(text, { version: '1.1' }).flatMap((document) =>
    Object.values(
      (document.toJS() as { metadata: { labels?: Record<string, unknown> } }).metadata.labels ?? {},
    ),
  )
  expect(new Set(labels)).toEqual(new Set(['murmur', 'on', '1', 'y']))
})
