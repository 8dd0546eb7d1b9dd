// A map of bounded size, for what the cron thread remembers about its callers' schedules.

/** When it is full, it evicts the entry that was set least recently. */
export class RecentMap<Value> extends Map<string, Value> {
  readonly #sizeMax: number

  constructor(sizeMax: number) {
    super()
    this.#sizeMax = sizeMax
  }

  override set(key: string, value: Value): this {
    this.delete(key)
    if (this.size === this.#sizeMax) {
      const [oldest = ''] = this.keys()
      this.delete(oldest)
    }
    return super.set(key, value)
  }
}
