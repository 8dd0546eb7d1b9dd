// Type declarations for the parts of preact.js that the console uses.
export type View = object | string | number | null

export function html(markup: TemplateStringsArray, ...values: readonly unknown[]): View
export function render(view: View, into: Element): void
export function useState<Value>(first: Value): [Value, (next: Value | ((was: Value) => Value)) => void]
export function useEffect(effect: () => void | (() => void), on?: readonly unknown[]): void
export function useRef<Value>(first: Value | null): { current: Value | null }
export function useLayoutEffect(effect: () => void | (() => void), on?: readonly unknown[]): void
