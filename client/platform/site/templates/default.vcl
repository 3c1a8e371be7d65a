vcl 4.1;
# A point of the CDN. It keeps only what the application calls public, and shows old pages while the origin fails.

import std;
import vtc;

backend origin {
    .host = "{{ any_balancer }}";
    .port = "{{ port.http }}";
    .first_byte_timeout = 600s;
    .between_bytes_timeout = 600s;
}

# Only the probe of this backend is used. A probe on the origin itself would turn away POSTs after a false alarm.
backend origin_health {
    .host = "{{ front }}";
    .port = "{{ port.http }}";
    .probe = {
        .url = "/.plait/origin";
        .interval = 500ms;
        .timeout = {{ scale }}s;
        .window = 2;
        .threshold = 1;
        .initial = 1;
    }
}

sub purge_by_tag {
    if (req.http.Fastly-Key != "{{ password }}") {
        return (synth(403, "A purge needs the password of the site in Fastly-Key"));
    }
{% if kind == "magento" %}
    if (req.http.X-Magento-Tags-Pattern) {
        if (std.ban("obj.http.X-Magento-Tags ~ " + req.http.X-Magento-Tags-Pattern)) {
            return (synth(200, "Purged"));
        }
        return (synth(400, std.ban_error()));
    }
{% endif %}
    if (req.http.Surrogate-Key !~ "^[\w/-]+( [\w/-]+)*$") {
        return (synth(400, "A purge needs its tags in Surrogate-Key"));
    }
    ban("obj.http.Surrogate-Key ~ (^|\s)(" + regsuball(req.http.Surrogate-Key, " ", "|") + ")(\s|$)");
    return (synth(200, "Purged"));
}

sub vcl_recv {
    if (req.url == "/.plait/health") {
        return (synth(200));
    }
{% if is_deployed %}
    if (req.url == "/.plait/purge" && req.http.Fastly-Key == "{{ password }}") {
        ban("obj.status != 0");
        return (synth(200, "Purged"));
    }
{% endif %}
    if (req.method == "PURGE") {
        call purge_by_tag;
    }
    unset req.http.X-Last-Try;
    if (req.restarts > 0) {
        # The origin has failed. An old page will do; without one, the visitor gets the second answer, whatever it is.
        set req.http.X-Last-Try = "yes";
        set req.grace = 24h;
    } else if (std.healthy(origin_health)) {
        set req.grace = 0s;
    }
    if (req.method != "GET" && req.method != "HEAD" || req.http.Authorization) {
        return (pass);
    }
    if (req.http.Cookie ~ "wordpress_logged_in_|wp-postpass_|comment_author_") {
        return (pass);
    }
{% for name in route_cookies %}
    set req.http.X-Route-Cookie-{{ loop.index }} = regsub(req.http.Cookie, "^(?|(?:.*?;)?? *({{ name }}=[^;]*)|()).*$", "\1");
{% endfor %}
    return (hash);
}
{% if kind == "magento" %}

sub vcl_hash {
    # Magento's pages differ by the group of the customer, the currency and the store.
    if (req.http.Cookie ~ "X-Magento-Vary=") {
        hash_data(regsub(req.http.Cookie, "^.*?X-Magento-Vary=([^;]*).*$", "\1"));
    }
    hash_data(req.http.Store + " " + req.http.Content-Currency + " " + req.http.X-Magento-Cache-Id);
}
{% endif %}

sub vcl_backend_fetch {
    # Varnish repeats any request that fails on a connection which it has used before, even a POST.
    set bereq.http.Connection = "close";
}

# As at Fastly, a GET that fails is sent once more. Giving up here leads to `vcl_synth`, which starts the request again.
sub try_again {
    if (bereq.is_bgfetch || (bereq.method == "GET" || bereq.method == "HEAD") && !bereq.http.X-Last-Try) {
        return (abandon);
    }
}

sub vcl_backend_response {
    # A page is sent only when it is complete, so that one which breaks off can be fetched again.
    set beresp.do_stream = std.integer(beresp.http.Content-Length, 0) > 1000000;
    if (beresp.status >= 500) {
        call try_again;
    }
{% if kind == "magento" %}
    set beresp.do_esi = beresp.http.Content-Type ~ "text/html";
    # Magento's public pages begin a session that they don't need. One that changes the variant stays private.
    if (beresp.http.X-Magento-Tags && beresp.http.Cache-Control ~ "public" && !bereq.uncacheable) {
        if (!beresp.http.X-Plait-Sets-Vary || bereq.http.Cookie ~ "X-Magento-Vary=") {
            unset beresp.http.Set-Cookie;
        }
    }
    unset beresp.http.X-Plait-Sets-Vary;
    # This answer is for another customer group than the request has named.
    if (bereq.url ~ "/graphql" && bereq.http.X-Magento-Cache-Id && bereq.http.X-Magento-Cache-Id != beresp.http.X-Magento-Cache-Id) {
        set beresp.ttl = 0s;
    }
{% endif %}
{% if is_deployed %}
    # A route's `cache` is that of the platform's router, behind the CDN. So it counts only for a page that says nothing
    # about caching. The web server sends its seconds and its key; `!` before them means "not with a cookie".
    if (beresp.http.X-Route-Cache && beresp.status == 200 && beresp.ttl > 0s && !beresp.http.Cache-Control && !beresp.http.Set-Cookie) {
        if (beresp.http.Vary && beresp.http.X-Route-Key) {
            set beresp.http.Vary = beresp.http.Vary + ", " + beresp.http.X-Route-Key;
        } else if (beresp.http.X-Route-Key) {
            set beresp.http.Vary = beresp.http.X-Route-Key;
        }
        if (beresp.http.X-Route-Cache !~ "^!" || !bereq.http.Cookie) {
            set beresp.http.Cache-Control = "s-maxage=" + regsub(beresp.http.X-Route-Cache, "^!", "");
            set beresp.ttl = std.duration(regsub(beresp.http.X-Route-Cache, "^!", "") + "s", 0s);
        }
    }
    unset beresp.http.X-Route-Cache;
    unset beresp.http.X-Route-Key;
{% endif %}
    if (beresp.ttl <= 0s || beresp.status >= 500 || beresp.http.Set-Cookie || beresp.http.Vary == "*"
        || beresp.http.Cache-Control !~ "(?i)public|s-maxage"
        || beresp.http.Cache-Control ~ "(?i)private|no-store|no-cache") {
        set beresp.uncacheable = true;
        set beresp.ttl = 60s;
        return (deliver);
    }
    set beresp.grace = 24h;
    return (deliver);
}

sub vcl_backend_error {
    call try_again;
    set beresp.http.Content-Type = "text/plain; charset=utf-8";
    set beresp.http.Cache-Control = "no-store";
    set beresp.body = "The site does not answer. If you were sending a form, it may or may not have arrived.";
    return (deliver);
}

sub vcl_synth {
    if (resp.status == 503 && req.restarts == 0 && (req.method == "GET" || req.method == "HEAD")) {
        # During this pause the balancers can notice a failed node.
        vtc.sleep({{ 250 * scale }}ms);
        return (restart);
    }
    set resp.http.Content-Type = "text/plain; charset=utf-8";
    set resp.body = resp.reason;
    return (deliver);
}

sub vcl_deliver {
    if (obj.uncacheable) {
        set resp.http.X-Cache = "PASS";
    } else if (obj.hits == 0) {
        set resp.http.X-Cache = "MISS";
    } else if (obj.ttl <= 0s) {
        set resp.http.X-Cache = "STALE";
    } else {
        set resp.http.X-Cache = "HIT";
    }
    set resp.http.X-Cdn = server.identity;
    if (req.restarts > 0) {
        set resp.http.X-Cdn-Restarts = req.restarts;
    }
{% if route_cookies %}
    if (resp.http.Vary) {
        set resp.http.Vary = regsuball(resp.http.Vary, "X-Route-Cookie-\d+", "Cookie");
    }
{% endif %}
    # No purge reaches a browser, so it must not keep a page with tags.
    if (!obj.uncacheable && (resp.http.Surrogate-Key || resp.http.X-Magento-Tags)) {
        set resp.http.Cache-Control = "no-cache";
        unset resp.http.Expires;
    }
    unset resp.http.Surrogate-Key;
    unset resp.http.X-Magento-Tags;
    return (deliver);
}
