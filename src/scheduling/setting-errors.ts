// The rules in this module check a schedule or a list for two kinds of callers. The Node.js client reports a bad setting as
// `invalid_option` and a node as `invalid_request`, each under its own name for the setting.

export interface SettingErrors<Setting extends string> {
  readonly invalid: (setting: Setting, rule: string, cause?: unknown) => Error
  /** Reads "must be `rule`, not `given`". */
  readonly mustBe: (setting: Setting, rule: string, given: unknown) => Error
}
