// The parts of Preact and htm that the console uses. A browser cannot resolve package names, so the build bundles this
// file (scripts/pack/program-bundles.mjs), and a node serves the bundle in its place.
export { html } from 'htm/preact'
export { createContext, render } from 'preact'
export { useContext, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'

/** @typedef {import('preact').ComponentChild} View */
