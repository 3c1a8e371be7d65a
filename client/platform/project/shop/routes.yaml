# The addresses of the site. Here {default} is 127.0.0.1, and www.{default} is www.localhost.
"http://{default}/":
    type: upstream
    upstream: "shop:http"
    redirects:
        paths:
            "/tea":
                to: "/category/tea"
"http://www.{default}/":
    type: redirect
    to: "http://{default}/"
