// Tests the files for Kubernetes and Compose (test/install/*.deploy.ts).
import { installFromConda } from './conda-packages.mjs'
import { isInPath, requirePackages } from './debian-packages.mjs'
import { runTests } from './run-tests.mjs'

const packages = ['kubernetes-server', 'kubernetes-client', 'etcd', 'docker-compose']
if (process.getuid?.() !== 0 || !installFromConda({ folder: 'holdfast-deploy', program: 'kube-apiserver', packages })) {
  process.stderr.write(`These tests need root, and micromamba to install ${packages.join(', ')}.\n`)
  process.exit(1)
}
requirePackages([
  { name: 'bubblewrap', isThere: () => isInPath('bwrap') },
  { name: 'iproute2', isThere: () => isInPath('ip') },
  { name: 'socat', isThere: () => isInPath('socat') },
  { name: 'curl', isThere: () => isInPath('curl') },
])
runTests('install', 'deploy')
