/** The colour and marker of each protocol, which are the same in every figure. */
import { palette, type CurveStyle } from './drawing.ts'

export const SHAPES = ['circle', 'square', 'triangle', 'diamond', 'cross', 'star', 'wye'] as const

/** Mid-tones, which are legible on light and on dark pages. */
const STYLES: ReadonlyMap<string, CurveStyle> = new Map([
  ['murmur', { colour: palette.ours, shape: 'circle' }],
  ['swim', { colour: '#d55e00', shape: 'square' }],
  ['swim+probe', { colour: '#a8683c', shape: 'cross' }],
  ['swim+suspicion', { colour: '#6f9a2a', shape: 'star' }],
  ['swim+buddy', { colour: '#d6556b', shape: 'wye' }],
  ['lifeguard', { colour: '#009468', shape: 'triangle' }],
  ['no-liveness-connections', { colour: '#2b93c9', shape: 'diamond' }],
  ['no-adaptive-timeout', { colour: '#6c7fa8', shape: 'square' }],
  ['no-phi-suspicion', { colour: '#7d6fe0', shape: 'triangle' }],
  ['no-monitored-peers', { colour: '#4d8f96', shape: 'cross' }],
  ['phi-accrual', { colour: '#8a8a1e', shape: 'wye' }],
  ['cassandra', { colour: '#a35cc4', shape: 'star' }],
  ['rapid', { colour: '#7d8590', shape: 'cross' }],
  ['push', { colour: '#cc4f9b', shape: 'diamond' }],
  ['pull', { colour: '#ad8000', shape: 'wye' }],
  ['push-pull', { colour: '#12939e', shape: 'star' }],
])

/**
 * Settings do not change the style. Custom protocols have the text colour, and a
 * shape that depends on their name.
 */
export function getProtocolStyle(protocol: string): CurveStyle {
  const [name = ''] = protocol.split(':')
  const style = STYLES.get(name)
  const sum = new TextEncoder().encode(name).reduce((total, byte) => total + byte, 0)
  return style ?? { colour: palette.text, shape: SHAPES[sum % SHAPES.length] ?? 'circle' }
}
