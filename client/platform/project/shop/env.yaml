# Variables for the hooks of each stage.
stage:
    post-deploy:
        WARM_UP_PAGES:
            - "/"
            - "/category/tea"
