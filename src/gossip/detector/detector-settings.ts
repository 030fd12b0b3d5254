/** The settings of the failure detector that can change while a node runs. */
import type { SettingValues } from '../../base/settings/settings.ts'
import { protocolSettings } from '../protocol-settings.ts'

const { phiThreshold, phiAcceptablePause, slowMemberTimeout } = protocolSettings

export const detectorSettings = { phiThreshold, phiAcceptablePause, slowMemberTimeout }

export type DetectorSettings = SettingValues<typeof detectorSettings>

export function pickDetectorSettings(settings: DetectorSettings): DetectorSettings {
  return {
    phiThreshold: settings.phiThreshold,
    phiAcceptablePause: settings.phiAcceptablePause,
    slowMemberTimeout: settings.slowMemberTimeout,
  }
}
