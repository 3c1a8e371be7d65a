# A job for GitHub Actions, in a repository that has this folder's files at its top.
name: failures
on: push

jobs:
  failures:
    runs-on: ubuntu-24.04
    env:
      PLAIT_PASSWORD: only-for-this-job
      # Where you have pushed Plait's image.
      IMAGE: ${{ vars.PLAIT_IMAGE }}
    steps:
      - uses: actions/checkout@v6
      - run: docker pull "$IMAGE" && docker tag "$IMAGE" plait
      - run: docker compose up --wait
      - run: ./test.sh
      - if: failure()
        run: docker compose logs && docker compose cp plait:/mnt/plait/sweep .
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: sweep
          path: sweep
