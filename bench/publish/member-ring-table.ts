/** The table of the ring of `createMembership`. Each row names what it is compared with. */
import { median } from '../statistics.ts'
import { formatNumber, formatSamples, NOT_MEASURED } from './cells.ts'
import type { Results } from './results.ts'

export function memberRing(results: Results): string[][] {
  const ring = results.find('member-ring', 'member-ring')
  const formatRatio = (ratio: number): string => (ratio > 0 ? ratio.toFixed(2) : NOT_MEASURED)
  const compare = (label: string, field: 'owner' | 'owners' | 'joinMs', scale = 1, unit = '') => {
    const { own = NaN, other = NaN } = ring?.[field] ?? {}
    return [
      label,
      ...[own, other].map((value) => formatNumber(value / scale, unit)),
      formatRatio(own / other),
    ]
  }
  const compareStarts = (
    label: string,
    field: 'cpuMs' | 'residentMib' | 'heapKib',
    unit: string,
  ) => {
    const [own = [], other = []] = [true, false].map(
      (hasRingCode) => results.find('member-ring', 'member-start', { hasRingCode })?.[field],
    )
    return [
      label,
      formatSamples(own, unit),
      formatSamples(other, unit),
      formatRatio(median(own) / median(other)),
    ]
  }
  return [
    ['300 members', '`cluster.ring()`', 'The other', 'Ratio'],
    compare('`owner`, million/s, beside the plain ring', 'owner', 1e6),
    compare('`owners` of 3, million/s, beside the plain ring', 'owners', 1e6),
    compare('One join, beside `consistent-hash`', 'joinMs', 1, ' ms'),
    ['Learning all in one batch', formatNumber(ring?.learnAtOnceMs, ' ms'), '', ''],
    [
      'Learning them one by one, with a lookup after each',
      formatNumber(ring?.learnSinglyMs, ' ms'),
      '',
      '',
    ],
    compareStarts('Unused: CPU time to start', 'cpuMs', ' ms'),
    compareStarts('Unused: resident memory', 'residentMib', ' MiB'),
    compareStarts('Unused: heap and buffers', 'heapKib', ' KiB'),
  ]
}
