# Deploys each commit on main. Copy it to .github/workflows/deploy.yml, and set two things in the repository's settings:
# the secret ENNEAD_DEPLOY_KEY, and the variable ENNEAD_PACKAGE, the URL of the package that your operators use.
name: deploy
on:
  push:
    branches: [main]
permissions:
  contents: read
# One deploy at a time, and none is stopped halfway.
concurrency: deploy
jobs:
  deploy:
    runs-on: ubuntu-24.04
    environment: production
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          fetch-depth: 200 # So that a late job cannot replace a newer commit.
      - name: Install ennead
        env:
          PACKAGE: ${{ vars.ENNEAD_PACKAGE }}
        run: |
          curl --fail --location --output /tmp/ennead.deb "$PACKAGE"
          sudo apt-get update
          # The runner has Docker's runc, and Ubuntu's would remove Docker.
          sudo apt-get install --yes --no-remove --no-install-recommends /tmp/ennead.deb buildah netavark slirp4netns
      - name: Deploy
        env:
          ENNEAD_DEPLOY_KEY: ${{ secrets.ENNEAD_DEPLOY_KEY }}
        # Ubuntu lets only root create the namespaces of the builder's sandbox. SUDO_UID lets Git read the checkout.
        run: sudo --preserve-env=ENNEAD_DEPLOY_KEY ennead deploy
