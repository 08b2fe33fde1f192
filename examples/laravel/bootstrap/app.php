<?php

use Illuminate\Foundation\Application;
use Illuminate\Foundation\Configuration\Middleware;

$root = dirname(__DIR__);

return Application::configure($root)
    ->withRouting(web: "$root/routes/web.php", commands: "$root/routes/console.php")
    // Only the reverse proxy reaches nginx. It tells the visitor's address, and whether HTTPS was used.
    ->withMiddleware(fn (Middleware $middleware) => $middleware->trustProxies('*'))
    ->withExceptions()
    ->create();
