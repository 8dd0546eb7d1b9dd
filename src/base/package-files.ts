// Locates the files of this package that are read at run time.

/** `path` is relative to the directory of package.json. */
export function packageFile(path: string): URL {
  // This module and the bundles that contain it are equally deep in `build`. Tests also run the TypeScript source, which
  // is one directory closer to the root.
  const root = import.meta.url.endsWith('.ts') ? '../..' : '../../..'
  return new URL(`${root}/${path}`, import.meta.url)
}
