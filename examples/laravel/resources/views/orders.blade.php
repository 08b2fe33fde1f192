<!doctype html>
<title>{{ config('shop.title') }}</title>
<form method="post">@csrf <input name="book"> <button type="submit">Order</button></form>
@foreach ($orders as $order)
<p><a href="/storage/{{ $order->id }}.txt">{{ $order->book }}</a></p>
@endforeach
